using System.Security.Cryptography;
using Replication.Hosting;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>The part of a fixture that needs revisions: history, leases and holds.</summary>
internal static class FixtureHistory
{
    /// <summary>The stores are compacted up to this revision.</summary>
    public const long Oldest = 4;

    /// <summary>A hold keeps this revision for one day. In stores with a checkpoint, it follows the large write.
    /// </summary>
    public const long Held = 20;

    private static readonly TimeSpan Year = TimeSpan.FromDays(365);

    public static async Task WriteEveryCommandAsync(KeyValueStore store, int round)
    {
        long kept = (await store.GrantLeaseAsync(Year)).Id, revoked = (await store.GrantLeaseAsync(Year)).Id;
        await store.WriteTentativeAsync(new KeyValueTransaction().Then(TxnOperation.Put("range/1", "")));
        KeyValueTransaction transaction = new KeyValueTransaction().If(TxnCondition.Absent("range/1")).Else(
            TxnOperation.Put($"leased-{round}", "1", leaseId: kept), TxnOperation.Put("gone", "2", leaseId: revoked),
            TxnOperation.Put($"ttl-{round}", "3", Year), TxnOperation.Increment("counter", 5),
            TxnOperation.DeleteRange(KeyRange.Prefix("range/")));
        SessionToken token = (await store.GetAsync(FixtureCluster.Key(0))).SessionToken;
        long revision = (await store.CommitAsync(transaction, new() { Session = token })).EnsureCommitted().Revision;
        await store.KeepAliveAsync(kept);
        await store.RevokeLeaseAsync(revoked);
        Task[] merged;
        using (ReplicaHost.HoldCalls())
        {
            merged = [store.PutStringAsync("merged-1", "1"), store.PutStringAsync("merged-2", "2")];
        }

        await Task.WhenAll(merged);
        await store.HoldHistoryAsync(1, Math.Min(revision, Held), TimeSpan.FromDays(1));
        if (round == 0)
        {
            await store.CompactAsync(Oldest);
        }
    }

    /// <summary>Lists the keys, leases and changes of one replica's stores.</summary>
    public static async Task<List<string>> ReadAllAsync(ReplicaHost host)
    {
        List<string> lines = [];
        foreach (KeyValueStore store in StoresOf(host))
        {
            foreach (KeyValueItem item in (await store.ReadRangeAsync(new(KeyRange.All))).Items)
            {
                lines.Add($"{Text(item)} {(item.LeaseId == 0 ? null : await store.GetLeaseAsync(item.LeaseId))?.Ttl}");
            }

            ChangeQuery query = new(KeyRange.All) { FromRevision = Oldest, IncludePrevious = true, MaxBytes = 3 << 20 };
            lines.AddRange((await store.ReadChangesAsync(query)).Changes.Select(change =>
                $"{change.Origin} {change.Timestamp.Value} {Text(change.Item)} {Text(change.Previous ?? default)}"));
        }

        return lines;
    }

    public static IEnumerable<KeyValueStore> StoresOf(ReplicaHost host) => host.ListGroups()
        .Where(group => group.Kind == GroupKind.KeyValueStore).Select(group => host.KeyValueStore(group.Status.Name));

    private static string Text(KeyValueItem item) =>
        $"{Convert.ToHexString(item.Key.Span)}{(item.CreateRevision, item.ModRevision, item.ChangeCount, item.LeaseId)}"
        + Convert.ToHexString(SHA256.HashData(item.Value.Span), 0, 8);
}
