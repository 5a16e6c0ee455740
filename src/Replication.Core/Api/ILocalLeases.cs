using Replication.Primitives;

namespace Replication;

/// <summary>The leases of a replica on this node, for access checks. Thread-safe.</summary>
internal interface ILocalLeases
{
    /// <summary>Gets the replica's own handle. Only it can bind a lease or a session to an owner.</summary>
    IKeyValueStore Store { get; }

    /// <summary>Catches up with the leader, and continues on a thread that may read the disk.</summary>
    ValueTask CatchUpAsync(CancellationToken cancellationToken);

    /// <summary>Lists the first keys of a lease within a range.</summary>
    ReadOnlyMemory<byte>[] KeysOf(long lease, KeyRange range, int limit);

    /// <summary>Gets the lease of a key; 0 if it has none.</summary>
    /// <exception cref="NotPrimaryException">The store is a standby.</exception>
    long LeaseOf(ReadOnlyMemory<byte> key);

    /// <exception cref="NotPrimaryException">The store is a standby, which does not know the owners.</exception>
    LeaseOwnership OwnershipOf(long lease);
}

/// <param name="Owner">The principal that was granted the lease; null if none is recorded.</param>
/// <param name="IsIssued">Whether the id has been granted, even if the lease has ended since.</param>
/// <param name="IsInherited">Whether the lease exists, but its owner was lost in a switchover, failover or restore.
/// </param>
internal readonly record struct LeaseOwnership(OwnerId? Owner, bool IsIssued, bool IsInherited);
