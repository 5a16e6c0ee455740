namespace Replication.Access.Rules;

/// <summary>Checks the parts of one request against one policy, even if a reload happens meanwhile.</summary>
internal readonly struct AccessCheck(AccessController access, Principal principal, string store, string operation)
{
    public StoreRights Rights { get; } = access.Policy.RightsOf(principal, store);

    /// <summary>Gets whether the caller owns its leases and retry sessions. A node's own calls do not, because they
    /// have no principal where the node has a replica.</summary>
    public bool Binds => !principal.IsHost;

    public Principal Principal => principal;

    public static string PlacementProblem(string? region) => "a residency rule forbids placement "
        + (region is null ? "where no certificate attests a region" : $"in region '{region}'");

    /// <summary>Requires rights on a key.</summary>
    /// <param name="rights">All of these are needed.</param>
    /// <param name="key">The key.</param>
    /// <param name="unmasked">Whether the result depends on the whole value.</param>
    /// <param name="deletes">Whether the write stores nothing, so that placement does not matter.</param>
    public Segment Key(AccessRights rights, ReadOnlySpan<byte> key, bool unmasked = false, bool deletes = false)
    {
        Segment segment = Rights.At(key);
        if (Problem(segment, rights, unmasked, deletes) is { } problem)
        {
            throw Deny($"key '{DisplayText.OfKey(key)}'", problem);
        }

        if (IsAudited(segment, rights))
        {
            Record(rights, $"key '{DisplayText.OfKey(key)}'");
        }

        return segment;
    }

    public void All(AccessRights rights, KeyRange range, bool unmasked = false, bool deletes = false)
    {
        bool isAudited = false;
        foreach (Segment segment in Rights.Within(range))
        {
            isAudited |= Problem(segment, rights, unmasked, deletes) is { } problem
                ? throw Deny(DisplayText.Of(range), problem)
                : IsAudited(segment, rights);
        }

        if (isAudited)
        {
            Record(rights, DisplayText.Of(range));
        }
    }

    /// <summary>Checks a request whose result is filtered by key.</summary>
    public void Filtered(AccessRights rights, KeyRange range)
    {
        // Embedded code sees every key on a node with a replica, so it must not get a filtered result on another.
        if (principal.IsHost && rights == AccessRights.Read)
        {
            All(rights, range);
        }
        else
        {
            Any(rights, range);
        }
    }

    public void Any(AccessRights rights, KeyRange range)
    {
        if (!Rights.AllowsAny(rights, range))
        {
            throw Deny(DisplayText.Of(range), Rights.At(range.From.Span).WhyNot(rights));
        }

        // Other rights are asked for in this way only by calls that touch no key.
        foreach (Segment segment in rights == AccessRights.Read ? Rights.Within(range) : [])
        {
            if (segment.Allows(rights) && IsAudited(segment, rights))
            {
                Record(rights, DisplayText.Of(range));
                return;
            }
        }
    }

    public AccessDeniedException Deny(string target, string reason) => access.Refuse(
        principal, store, operation, target,
        !principal.IsAuthenticated ? "a client certificate or a bearer token is required"
        : ClaimPattern.IsIncomplete(principal)
            ? $"{reason}. The token omits claims, such as too many groups; rules for those restrict but do not grant"
        : reason);

    private string? Problem(Segment segment, AccessRights rights, bool unmasked, bool deletes) =>
        !segment.Allows(rights) ? segment.WhyNot(rights)
        : unmasked && segment.Mask is not null && (rights & AccessRights.Read) != 0
            ? "the result would depend on masked fields"
        : !deletes && (rights & AccessRights.Write) != 0 && !ResidencyRule.Permits(segment.Placement, access.Region)
            ? PlacementProblem(access.Region)
        : !deletes && (rights & AccessRights.Write) != 0 && segment.Placement is { } allowed
            ? access.ReplicaProblem?.Invoke(store, allowed)
        : null;

    private bool IsAudited(Segment segment, AccessRights rights) =>
        segment.AuditsAccess || (rights & AccessRights.Admin) != 0
        || (segment.AuditsCrossings && (rights & AccessRights.Read) != 0 && !IsLocal(principal));

    private bool IsLocal(Principal? receiver) => receiver is null
        || (receiver.Region?.Equals(access.Region, StringComparison.OrdinalIgnoreCase) == true
            && IsLocal(receiver.Gateway) && IsLocal(receiver.Relay));

    public void Record(AccessRights rights, string target) => access.Audit.Record(AuditEvent.Of(
        (rights & AccessRights.Admin) != 0 ? AuditKind.Admin : AuditKind.Allowed,
        principal, access.Policy.StoreOf(store), operation, target));
}
