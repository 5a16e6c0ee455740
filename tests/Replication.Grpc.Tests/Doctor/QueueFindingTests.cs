using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Telemetry;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class QueueFindingTests : DoctorTest
{
    // The id keeps the metrics of other tests apart.
    public QueueFindingTests() => (Members, ClusterId) = (TestCluster.OnLoopback(1), Guid.NewGuid());

    [Fact]
    public async Task Metrics_and_the_doctor_show_due_and_dead_messages_but_no_delayed_ones()
    {
        await StartAsync();
        JsonQueue<int> queue = new(Store, "work");
        await Task.WhenAll(Enumerable.Range(1, 3).Select(n => queue.EnqueueAsync(n, $"{n}", TimeSpan.FromMinutes(10))));
        await queue.EnqueueAsync(0, delay: TimeSpan.FromDays(1));
        await Store.PutAsync("_queues/foreign", "");
        await Store.PutAsync("_queues/for eign/v1/dead/{a}", "");
        Assert.Equal((0, 0, 0), Measure());
        Assert.Empty(await FindAsync());

        // Nothing is written when they become due.
        ShiftClock(1, TimeSpan.FromMinutes(12));
        Assert.True(Measure() is (3, >= 110 and < 600, 0), $"{Measure()}");
        Finding lagging = Assert.Single(await FindAsync());
        Assert.Contains("Queue 'work' of store 'kv' has 3 due messages", lagging.Evidence);
        Assert.Contains("Start an instance", lagging.Remedy);

        await Store.PutAsync("k", "");
        using CancellationTokenSource stop = new();
        Task run = queue.ConsumeAsync(
            (message, _) => message.Value == 2 ? throw new IOException() : default, new() { MaxRetries = 0 },
            stop.Token);
        await Wait.UntilAsync(() => Measure() == (0, 0, 1));
        await stop.CancelAsync();
        await run;
        Finding dead = Assert.Single(await FindAsync());
        Assert.Equal("Queue 'work' of store 'kv' has 1 dead message.", dead.Evidence);
        Assert.Contains("'replication queue retry --store kv work --all-dead'", dead.Remedy);

        await queue.CancelAsync("2");
        Assert.Equal((0, 0, 0), Measure());
        Assert.Empty(await FindAsync());
    }

    private (double Backlog, double Age, double Dead) Measure()
    {
        using Measurements metrics = new(Cluster.Id);
        Cluster[1].Outboxes.Sample();
        return (Of(MetricNames.QueueBacklog), Of(MetricNames.QueueOldestAge), Of(MetricNames.QueueDead));

        double Of(string name) => Assert.Single(metrics.Gauge(name, 1)).Value;
    }

    private async Task<Finding[]> FindAsync() =>
    [
        .. (await Client.ExamineAsync()).Findings
            .Where(finding => finding.Kind is FindingKind.LaggingQueue or FindingKind.DeadMessages),
    ];
}
