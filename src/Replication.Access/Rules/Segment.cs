using Replication.Access.Filtering;

namespace Replication.Access.Rules;

/// <summary>Consecutive keys on which a principal has the same rights.</summary>
internal sealed record Segment(KeyRange Range)
{
    public AccessRights Allowed { get; init; }

    public AccessRights Denied { get; init; }

    public bool BlocksEgress { get; init; }

    public JsonMask? Mask { get; init; }

    /// <summary>Gets the regions that may store the keys; null for all.</summary>
    public string[]? Placement { get; init; }

    public bool AuditsAccess { get; init; }

    public bool AuditsCrossings { get; init; }

    public AccessRights Rights => Allowed & ~Denied & ~(BlocksEgress ? AccessRights.Read : 0);

    /// <summary>Gets whether the principal could write back a value that it has read without its masked fields. Egress
    /// does not matter: it may have read the value in another region.</summary>
    public bool RestrictsPuts =>
        Mask is not null && (Allowed & ~Denied).HasFlag(AccessRights.Read | AccessRights.Write);

    public bool Allows(AccessRights rights) => (Rights & rights) == rights;

    public string WhyNot(AccessRights rights) =>
        (Denied & rights) != 0 ? $"a rule denies {DisplayText.Of(Denied & rights)}"
        : (rights & ~Allowed) == (AccessRights.Read | AccessRights.Write | AccessRights.Admin)
            ? "no rule allows any access"
        : (rights & ~Allowed) != 0 ? $"no rule allows {DisplayText.Of(rights & ~Allowed)}"
        : "a residency rule forbids egress to the region of the caller or its gateway";
}
