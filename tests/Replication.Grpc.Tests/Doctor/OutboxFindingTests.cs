using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Telemetry;
using Replication.Patterns.Collections;
using Replication.Runtime;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class OutboxFindingTests : DoctorTest
{
    public OutboxFindingTests()
    {
        // The id keeps the metrics of other tests apart.
        (Members, ClusterId) = (TestCluster.OnLoopback(1), Guid.NewGuid());
        Define = node => node.ReplicatedLogs.Add("events");
    }

    private JsonCollection<int> Numbers => new(Store, "n/") { Outbox = Cluster[1].ReplicatedLog("events") };

    [Fact]
    public async Task Metrics_and_the_doctor_show_events_that_no_relay_sends_until_one_runs()
    {
        await StartAsync();
        await AddAsync("a", events: 2);
        ShiftClock(1, TimeSpan.FromMinutes(2));
        await AddAsync("b", events: 1);

        // Nothing but the node's own loop has taken this sample.
        using Measurements metrics = new(Cluster.Id);
        await metrics.UntilAsync(MetricNames.OutboxBacklog, 1, "kv", events => events == 3);
        Assert.InRange(Measure().Age, 120, 120 + Wait.Patience.TotalSeconds);
        Finding finding = Assert.Single(await FindAsync());
        Assert.Contains("Store 'kv' has 3 events that wait for log 'events'", finding.Evidence);
        Assert.Contains("--store kv --prefix _outbox/events/'", finding.Remedy);

        await Store.CompactAsync((await Store.PutAsync("k", "")).Revision);
        Assert.True(Measure().Age >= 120);

        using OutboxRelay relay = new(Numbers.Outbox!, null);
        await relay.MoveBatchAsync(Store, default);
        Assert.Equal((0, 0), Measure());
        Assert.Empty(await FindAsync());
    }

    [Fact]
    public async Task Sent_events_and_foreign_keys_do_not_count_but_a_held_event_does()
    {
        await StartAsync();
        await AddAsync("a", events: 6);
        KeyValueItem[] rows = await Store.EnumerateAsync("_outbox/").ToArrayAsync();
        foreach (int at in (int[])[1, 3])
        {
            SentMark mark = new(rows[at].Key, rows[at + 1].Key, 1, 1, default);
            await Store.PutAsync(mark.Key, mark.Encode());
        }

        await Store.PutAsync("_outbox/a", "");
        await Store.PutAsync("_outbox/a b/c", "");
        Assert.Equal(2, Measure().Events);

        await Store.PutAsync("_outbox/other%2Flog/c", "");
        Assert.Equal(3, Measure().Events);
    }

    [Fact]
    public async Task The_count_of_a_large_backlog_stops_at_its_limit()
    {
        await StartAsync();
        foreach (int[] some in Enumerable.Range(0, OutboxBacklog.MaxEvents + 1).Chunk(1000))
        {
            (await Store.CommitAsync(new KeyValueTransaction().Then(
                Array.ConvertAll(some, at => TxnOperation.Put($"_outbox/e/{at:D6}", ""))))).EnsureCommitted();
        }

        Assert.Equal(OutboxBacklog.MaxEvents, Measure().Events);
    }

    private async Task AddAsync(string id, int events) =>
        await Numbers.AddAsync(id, 0, [.. Enumerable.Repeat(OutboxEvent.Create("added", 0), events)]);

    private (double Events, double Age) Measure()
    {
        using Measurements metrics = new(Cluster.Id);
        Cluster[1].Outboxes.Sample();
        return (metrics.Gauge(MetricNames.OutboxBacklog, 1)["kv"], metrics.Gauge(MetricNames.OutboxOldestAge, 1)["kv"]);
    }

    private async Task<Finding[]> FindAsync() =>
        [.. (await Client.ExamineAsync()).Findings.Where(finding => finding.Kind == FindingKind.LaggingOutbox)];
}
