using Replication.Invoking;

namespace Replication;

/// <summary>Views of a store with other defaults. They are cheap, thread-safe and can be combined.</summary>
public static class KeyValueViewExtensions
{
    /// <summary>Gets a view whose reads use a level unless they name their own.</summary>
    public static IKeyValueStore WithConsistency(this IKeyValueStore store, ReadConsistency consistency) =>
        new ConfiguredStore(store) { Consistency = consistency };

    /// <summary>Gets a view whose writes, transactions and lease revocations use a durability level in place of
    /// Quorum. Other lease operations, compaction and tentative writes are not affected.</summary>
    public static IKeyValueStore WithDurability(this IKeyValueStore store, WriteDurability durability) =>
        new ConfiguredStore(store) { Durability = durability };

    /// <summary>Gets a view that reads its own writes on any replica. It merges the token of every result into a
    /// session, and its reads default to the Session level.</summary>
    /// <param name="store">The store. Without revisions, it is read linearizably instead.</param>
    /// <param name="session">The session, which several views may share; null for a new one.</param>
    public static IKeyValueStore WithSession(this IKeyValueStore store, StoreSession? session = null)
    {
        session ??= new StoreSession();
        return new ConfiguredStore(store) { Session = () => session };
    }
}
