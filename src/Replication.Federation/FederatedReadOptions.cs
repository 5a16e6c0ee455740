using Replication.Access;

namespace Replication.Federation;

/// <summary>The options of one federated read. A <see cref="ReadConsistency"/> converts to it implicitly.</summary>
/// <param name="Consistency">The level and its fallbacks, which hold per mount. By default, each mount's own.</param>
/// <param name="Partial">What may be missing from the result. By default, nothing.</param>
/// <param name="Principal">The caller. Without one, a reader that has a policy denies the read.</param>
public readonly record struct FederatedReadOptions(
    ReadConsistency Consistency = default, PartialResults Partial = PartialResults.Fail, Principal? Principal = null)
{
    /// <summary>Gets how long the caller of a scan waits for its page; null if unknown.</summary>
    internal TimeSpan? Deadline { get; init; }

    /// <summary>Creates options that set only the level.</summary>
    public static implicit operator FederatedReadOptions(ReadConsistency consistency) => new(consistency);
}

/// <summary>What a read does when a mount cannot be read. Each value permits more than the one before.</summary>
public enum PartialResults
{
    /// <summary>Throws <see cref="FederatedReadException"/>.</summary>
    Fail = 0,

    /// <summary>Leaves the mount out if it is not <see cref="MountOptions.Required"/>.</summary>
    AllowOptional = 1,

    /// <summary>Leaves the mount out.</summary>
    AllowAny = 2,

    /// <summary>Tries <see cref="ReadLevel.Eventual"/>, and leaves the mount out if that fails too.</summary>
    AllowStale = 3,
}
