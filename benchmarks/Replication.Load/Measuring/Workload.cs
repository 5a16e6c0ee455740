namespace Replication.Load.Measuring;

/// <summary>What clients ask for.</summary>
internal enum StoreCall
{
    /// <summary>A durable write.</summary>
    Put,

    /// <summary>A linearizable read from the leader.</summary>
    Get,

    /// <summary>A linearizable read from a follower, which asks the leader only how far it must be.</summary>
    FollowerGet,

    /// <summary>A read of what a follower has, which may be behind.</summary>
    LocalGet,

    /// <summary>A session read from a follower, with a token of the current revision.</summary>
    SessionGet,

    /// <summary>A read from a follower that is at most a second stale.</summary>
    BoundedGet,

    /// <summary>A transaction with a revision condition that holds, a get and two puts.</summary>
    Txn,

    /// <summary>A linearizable read of 100 consecutive keys from the leader.</summary>
    Scan,

    /// <summary>A put, and its delivery by the leader to every watcher.</summary>
    Watch,

    /// <summary>A put while many watchers each wait on a key that nobody writes.</summary>
    IdleWatch,
}

/// <summary>One load on a system.</summary>
/// <param name="Operation">What is asked for.</param>
/// <param name="Clients">By how many, and how.</param>
/// <param name="ValueBytes">Length of the values.</param>
internal readonly record struct Workload(StoreCall Operation, ClientShape Clients, int ValueBytes)
{
    /// <summary>Gets whether the calls go to a node that doesn't lead.</summary>
    public bool IsAtFollower =>
        Operation is StoreCall.FollowerGet or StoreCall.LocalGet or StoreCall.SessionGet or StoreCall.BoundedGet;

    public bool IsWrite => Operation is StoreCall.Put or StoreCall.Txn or StoreCall.Watch or StoreCall.IdleWatch;

    /// <summary>Gets whether a get is wrong unless it finds a value of <see cref="ValueBytes"/>.</summary>
    public bool MustFind { get; init; }
}
