using System.Diagnostics;
using Replication.Geo;
using Replication.Sessions;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class AbsentStandbyTests : RegionsTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked();
    private static readonly byte[] Key = "k"u8.ToArray();

    [Fact]
    public async Task Writes_are_rejected_unexecuted_while_the_standby_is_silent()
    {
        East.Define = definition => definition.Options.WriteTimeout = TimeSpan.FromSeconds(2);
        await PairAsync();
        await new JsonCollection<int>(East.Store(), "n/").AddAsync("a", 1);
        West.IsUnreachable = true;

        // The client resends this write until the primary knows of the outage, and no longer.
        long start = Stopwatch.GetTimestamp();
        IKeyValueStore remote = East.Nodes.Client.KeyValueStore("kv").WithDurability(Geo);
        Assert.Equal(WriteOutcome.Indeterminate, (await remote.TryPutAsync("early"u8.ToArray(), Key)).Outcome);
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, Wait.Patience / 2);
        await Wait.UntilAsync(async () =>
            (await East.Host.OpenLog("events").WithDurability(Geo).TryTrimAsync(1)).Outcome == WriteOutcome.Rejected);

        await AssertRejectedAsync(East, West, "has not responded");
        CommitOptions resend = new()
        {
            Durability = Geo,
            Request = new() { Stamp = new WriteStamp(1, 1, default) { IsResent = true } },
        };
        KeyValueWriteResult resent = await East.Store().TryCommitBatchAsync(new KeyValueBatch().Put(Key, Key), resend);
        WriteFailedException answer = await Assert.ThrowsAsync<WriteFailedException>(
            async () => await new JsonCollection<int>(remote, "n/").DeleteAsync("missing", "*"));
        Assert.Equal((WriteOutcome.Indeterminate, WriteOutcome.Indeterminate), (resent.Outcome, answer.Outcome));
        await East.Store().PutAsync("other", "1", durability: Geo.WithFallback(WriteDurability.Quorum));

        West.IsUnreachable = false;
        await East.PutCopiedAsync("again");
    }

    [Fact]
    public async Task Writes_are_rejected_until_the_fenced_cluster_has_failed_back()
    {
        await PairAsync();
        await East.StopAsync();
        await West.Standby.FailoverAsync();
        await East.StartAsync();
        await Wait.UntilAsync(() => Array.TrueForAll(["kv", "events"], (string group) =>
            West.Host.FindLinks(group)!.Status is { Role: GeoRole.Primary, Links: [{ PeerRole: GeoRole.Fenced }] }));

        await AssertRejectedAsync(West, East, "is fenced");

        await East.FailBackAsync();
        await West.Store().PutAsync("k", "1", durability: Geo);
    }

    private static async Task AssertRejectedAsync(Region primary, Region standby, string cause)
    {
        KeyValueTransaction put = new KeyValueTransaction().Then(TxnOperation.Put("k", "v"));
        (IKeyValueStore Store, IReplicatedLog Log)[] handles =
        [
            (primary.Store(), primary.Host.OpenLog("events")),
            (primary.Nodes.Client.KeyValueStore("kv"), primary.Nodes.Client.ReplicatedLog("events")),
        ];
        foreach ((IKeyValueStore store, IReplicatedLog log) in handles)
        {
            await ExpectAsync(store.WithDurability(Geo).PutAsync(Key, Key).AsTask());
            await ExpectAsync(store.WithDurability(Geo).CommitAsync(put).AsTask());
            await ExpectAsync(log.WithDurability(Geo).AppendAsync(Key).AsTask());
            Assert.Equal((false, 0), ((await store.GetAsync(Key)).Found, (await log.GetInfoAsync()).Count));
        }

        async Task ExpectAsync(Task write)
        {
            WriteFailedException error = await Assert.ThrowsAsync<WriteFailedException>(() => write);
            Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (error.Outcome, error.Reason));
            Assert.Contains($"standby at {standby.Address} {cause}", error.Message, StringComparison.Ordinal);
            Assert.Contains("geo:standby,quorum", error.Message, StringComparison.Ordinal);
        }
    }
}
