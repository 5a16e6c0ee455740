using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Telemetry;

namespace Replication.Grpc.Tests.Doctor;

public sealed class ConsumerFindingTests
{
    [Fact]
    public async Task Metrics_the_dashboard_and_the_doctor_follow_a_consumer_until_it_is_deleted()
    {
        var members = TestCluster.OnLoopback(1);
        await using TestCluster cluster =
            new(members) { Id = Guid.NewGuid(), Define = node => node.ReplicatedLogs.Add("log") };
        await cluster.StartNodesAsync(1);
        using ReplicationClient client =
            new(new() { Endpoints = { members[0].Address }, ConnectTimeout = Wait.Patience });
        using Measurements metrics = new(cluster.Id);
        ReplicatedLog log = cluster[1].ReplicatedLog("log");
        await log.ClaimConsumerAsync("c", "worker", TimeSpan.FromHours(1));
        await log.AppendBatchAsync([.. Enumerable.Repeat(new LogMessage(new byte[2]), 5)]);

        await ExpectAsync("Active", lag: 5, trimmed: 0, active: 1, FindingKind.LaggingConsumer);
        Assert.Equal(10, metrics.Gauge(MetricNames.LogRecordsSize, 1)["log"]);
        await log.TrimAsync(2);
        await ExpectAsync("Trimmed", lag: 5, trimmed: 1, active: 1, FindingKind.TrimmedConsumer);
        await log.ResetConsumerAsync("c", LogStart.End);
        await log.TrimAsync(6);
        await ExpectAsync("Inactive", lag: 0, trimmed: 0, active: 0);
        await log.DeleteConsumerAsync("c");
        Assert.Empty(metrics.Gauge(MetricNames.ConsumerLag, 1));

        async Task ExpectAsync(string status, long lag, long trimmed, long active, params FindingKind[] findings)
        {
            Diagnosis diagnosis = await client.ExamineAsync();
            Assert.Equal(findings, diagnosis.Findings.Select(finding => finding.Kind)
                .Where(kind => kind is FindingKind.LaggingConsumer or FindingKind.TrimmedConsumer));
            var survey = await client.CreateSurvey().RunAsync(Wait.Patience, default);
            ConsumerView view = Assert.Single(SurveyView.Of(survey, 1).Consumers);
            Assert.Equal((status, lag), (view.Status, view.Lag));
            Assert.Equal(lag, metrics.Gauge(MetricNames.ConsumerLag, 1)["log c"]);
            Assert.Equal(trimmed, metrics.Gauge(MetricNames.ConsumerTrimmed, 1)["log c"]);
            Assert.Equal(active, metrics.Gauge(MetricNames.ConsumerActive, 1)["log c"]);
        }
    }

    [Theory]
    [InlineData(100, 100, 900, false)] // Idle until a burst.
    [InlineData(90, 150, 200, false)] // Keeps up.
    [InlineData(10, 50, 110, false)] // Catches up.
    [InlineData(10, 50, 200, true)]
    [InlineData(99, 99, 100, true)]
    public void Only_old_lag_that_does_not_shrink_is_a_finding(long before, long after, long end, bool isFound)
    {
        Assert.Equal(isFound, ConsumerRules.Check(Report(before, 100), Report(after, end)).Any());

        static GroupReport Report(long position, long last) => new()
        {
            Status = new() { Group = "log" },
            Log = new LogInfo
            {
                FirstPosition = 1,
                LastPosition = last,
                Consumers = [new() { Name = "c", Cursor = new(1, position, default), Lag = last - position }],
            }.ToApi(),
        };
    }
}
