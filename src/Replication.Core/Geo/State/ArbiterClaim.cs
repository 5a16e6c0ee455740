using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>A request about the primary's lease at the arbiter, or in a reply the current owner.</summary>
internal sealed record ArbiterClaim(
    [property: JsonPropertyName("Step")] ArbiterStep Step,
    [property: JsonPropertyName("Cluster")] Guid Cluster,
    [property: JsonPropertyName("Epoch")] long Epoch,
    [property: JsonPropertyName("Duration")] TimeSpan Duration)
{
    /// <summary>Gets whether the owner's lease has ended; null if the claim succeeded.</summary>
    [JsonPropertyName("IsExpired")]
    public bool? IsExpired { get; init; }

    /// <summary>Gets the switchover that is finished or abandoned; 0 for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Attempt")]
    public long Attempt { get; init; }

    /// <summary>Gets whether a forced failover has taken the lease from its owner.</summary>
    [JsonIgnore]
    public bool IsRevoked => Cluster == Guid.Empty;
}

internal enum ArbiterStep
{
    /// <summary>Names the first owner.</summary>
    Create = 0,

    /// <summary>Extends the owner's lease.</summary>
    Renew = 1,

    /// <summary>Replaces an owner of a lower epoch whose lease has ended.</summary>
    TakeOver = 2,

    /// <summary>Replaces an owner of a lower epoch that has durably stopped.</summary>
    Inherit = 3,

    /// <summary>Removes the owner, so that nobody can take over.</summary>
    Remove = 4,

    /// <summary>Lets no owner of a lower epoch renew. Its lease runs out.</summary>
    Revoke = 5,

    /// <summary>Renews, and lets nobody inherit in this switchover.</summary>
    Abandon = 6,
}
