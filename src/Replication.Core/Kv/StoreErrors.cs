using Replication.Kv.Machine;

namespace Replication.Kv;

/// <summary>The messages of <see cref="KeyValueStoreException"/>.</summary>
internal static class StoreErrors
{
    /// <summary>The detail of <see cref="StoreError.UpgradePending"/> for a new index.</summary>
    public const long ForIndexes = 5;

    /// <summary>The same for an index of version 2.</summary>
    public const long ForIndexRules = 6;

    /// <summary>Describes an error.</summary>
    /// <param name="store">The store's name.</param>
    /// <param name="error">The error.</param>
    /// <param name="number">The available revision, the limit, the lease or the operation that it concerns.</param>
    /// <param name="subject">What the request asked for, such as "revision 7".</param>
    public static KeyValueStoreException Of(string store, StoreError error, long number, string subject = "the request")
    {
        string text = error switch
        {
            StoreError.Compacted => $"{subject} has been compacted. The oldest available revision is {number}. Read "
                + "the current state again, or keep more history (MaxHistoryAge, MaxHistoryBytes).",
            StoreError.FutureRevision => $"{subject} is in the future. The current revision is {number}.",
            StoreError.FutureTimestamp =>
                $"{subject} is more than 1 s ahead of the leader's clock. Check it, and synchronize the clocks.",
            StoreError.SessionNotReady => $"this node is at revision {number}, behind {subject}, and cannot catch up "
                + "now. Retry, or read at another node.",
            StoreError.SessionLost => $"{subject} is from a part of the history that was lost in a recovery, "
                + "restore or failover. Start again from the current state.",
            StoreError.TokenForeign =>
                $"{subject} is from another cluster or store. Check the endpoints, or start a new session.",
            StoreError.LeaseNotFound => $"lease {number} has expired, was revoked, never existed, or is the time to "
                + "live of another key. Grant a new lease.",
            StoreError.NotAnInteger => $"operation {number} increments a value that is not a 64-bit decimal integer, "
                + "or the sum would overflow. Nothing was changed.",
            StoreError.TransactionTooLarge => $"the transaction would visit more than {KeyValueFormat.MaxRangeKeys} "
                + $"keys, return more than {KeyValueFormat.ResultBytesMax} bytes, or change more than {number} bytes "
                + "including old values. Nothing was changed. Split it, or set limits on its ranges.",
            StoreError.TooManyLeases => $"the limit of {number} leases is reached. Revoke some, or raise MaxLeases.",
            StoreError.TooManyWatchers =>
                $"this node already serves {number} watches. Close some, use another node, or raise MaxWatchers.",
            StoreError.TooManyHolds =>
                $"the limit of {KeyValueFormat.MaxHolds} history holds is reached. Release some.",
            StoreError.NotMergeable => Explain((MergeRefusal)number),
            StoreError.UpgradePending =>
                (number == ForIndexRules ? "this index needs release 0.6" : "this operation needs release 0.5")
                + " here and in every linked cluster. Upgrade and connect them, or delete the link to the older one.",
            StoreError.TooManyIndexes => $"the limit of {number} indexes, or of 64 KiB for their definitions, is "
                + "reached. Drop one that is unused with 'replication index drop'.",
            _ => $"{subject} was refused ({error}).",
        };
        bool isRevision = error is StoreError.Compacted or StoreError.FutureRevision or StoreError.SessionNotReady;
        return new(error, $"Store '{store}': {text}") { AvailableRevision = isRevision ? number : 0 };
    }

    private static string Explain(MergeRefusal refusal) => "an active-active link merges these keys. " + refusal switch
    {
        MergeRefusal.Condition => "A condition cannot hold across clusters. Use a key outside the merged prefixes.",
        MergeRefusal.Lease => "They cannot have a lease or a time to live. Use a key outside the merged prefixes.",
        MergeRefusal.Read => "They cannot be read linearizably, with bounded staleness or within a write. Read at the "
            + "level 'session' or 'prefix', or set DefaultConsistency to 'linearizable,prefix'.",
        MergeRefusal.EtcdMode => "The store cannot also be in etcd mode. Delete the link, or serve another store.",
        MergeRefusal.UniqueIndex => "A unique index cannot hold across clusters. Use an index that is not unique.",
        MergeRefusal.RegisterWrite => "A register allows only put and delete.",
        MergeRefusal.CounterWrite => "A counter allows only increment and delete, in separate requests.",
        _ => "A member of a set allows only delete, and put with an empty value.",
    };
}
