using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Surveys;

namespace Replication.AspNetCore.Tests;

public sealed class DashboardModelTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly Meter _meter = new("dashboard test");
    private readonly Histogram<double> _durations;
    private readonly RequestCounter _counter;
    private readonly RequestHistory _history = new();

    public DashboardModelTests() => (_durations, _counter) =
        (_meter.CreateHistogram<double>("duration"), new(instrument => instrument.Meter == _meter, _time));

    public void Dispose()
    {
        _counter.Dispose();
        _meter.Dispose();
    }

    [Fact]
    public async Task Slow_viewers_take_turns_and_too_many_are_refused()
    {
        CountingSource source = new();
        source.Released.SetResult();
        await using DashboardFeed feed = new(source, _time, NullLogger.Instance);
        TaskCompletionSource sent = new();
        Task ServeAsync() => feed.ServeAsync(new DefaultHttpContext(), _ => sent.Task);
        Task[] viewers = [.. new int[8 + 256].Select(_ => ServeAsync())];

        Task refused = ServeAsync();
        sent.SetResult();

        await Assert.ThrowsAsync<RequestMemoryException>(() => refused);
        await Task.WhenAll(viewers);
    }

    [Fact]
    public void Counts_become_rates_and_percentiles_of_the_visible_groups()
    {
        Sample();
        Record(196, 0.010, "a", "write");
        Record(4, 1.5, "a", "txn", "indeterminate");
        Record(10, 0, "a", "get", "refused");
        Record(1000, 500, "hidden", "get", "error");
        Sample();

        RequestSample sample = Assert.Single(_history.Read(name => name == "a"));
        Assert.Equal((5, 100, 2), (sample.Reads, sample.Writes, sample.Failures));
        Assert.InRange(sample.WriteP50!.Value, 0.010 / 1.19, 0.010 * 1.19);
        Assert.InRange(sample.WriteP99!.Value, 1.5 / 1.19, 1.5 * 1.19);
        Assert.Equal(505, Assert.Single(_history.Read(_ => true)).Reads);
    }

    [Fact]
    public void Counting_stops_without_readers_and_a_new_run_is_not_subtracted_from_the_old()
    {
        Assert.False(_durations.Enabled);
        Sample();
        Record(10, 0.001, "a", "get");
        Sample();
        _time.Advance(RequestCounter.IdleTimeout);
        Assert.False(_durations.Enabled);

        Sample();
        Assert.Empty(_history.Read(_ => true));
        Record(2, 0.001, "a", "get");
        Sample();
        Assert.Equal(1, Assert.Single(_history.Read(_ => true)).Reads);
    }

    [Fact]
    public void History_and_events_are_bounded_and_equal_events_of_many_groups_are_merged()
    {
        EventLog log = new();
        for (int i = 0; i < 400; i++)
        {
            Sample();
            string text = $"Node {i} became the leader";
            log.Observe(i, Enumerable.Range(0, 300).Select(g => new Fact("leader", $"g{g}", Condition.Ok, text)));
        }

        Assert.Equal(151, _history.Read(_ => true).Length);
        List<EventView> events = log.Read(new(null));
        Assert.Equal(Enumerable.Range(350, 50).Reverse().Select(i => (long)i), events.Select(item => item.Time));
        Assert.All(events, item => Assert.Equal((3, 300), (item.Groups.Count, item.GroupCount)));
    }

    [Fact]
    public void Changes_of_leaders_members_and_links_are_events()
    {
        EventLog log = new();
        GroupReport group = Group();
        NodeReport report = new() { NodeId = 1, Groups = { group } };
        Assert.Equal(["Node 1 became the leader", "Node 1 started"], Observe(1));
        Assert.Empty(Observe(2));

        group.Status.Term++;
        group.Members.Members[2].NodeId = 4;
        Assert.Equal(["Node 3 was removed", "Node 4 became a voter", "Node 1 became the leader"], Observe(3));
        group.Links.Add(new LinkReport { Name = "dr", Error = "refused" });
        Assert.Equal(["This cluster is primary in epoch 0", "Link dr is failing"], Observe(4));
        report.Groups.Clear();
        Assert.Equal(["Removed from this node"], Observe(5));

        string[] Observe(long time)
        {
            log.Observe(time, NodeFacts.Of(report, _ => true));
            return [.. log.Read(new(null)).Where(item => item.Time == time).Select(item => item.Text)];
        }
    }

    [Theory]
    [InlineData(true, true, 19_990, "Healthy", 1)]
    [InlineData(true, true, 10_000, "Lagging", 1)]
    [InlineData(true, false, 19_990, "Degraded", 1)]
    [InlineData(false, false, 19_990, "No quorum", null)]
    public void The_leaders_view_rates_a_group(bool second, bool third, long match, string status, int? leader)
    {
        GroupReport group = Group();
        group.Peers.Add(new PeerReport { NodeId = 2, IsActive = second, MatchIndex = match });
        group.Peers.Add(new PeerReport { NodeId = 3, IsActive = third, MatchIndex = 20_000 });

        GroupView view = Assert.Single(ViewOf(group).Groups);
        Assert.Equal((status, leader, 20_000 - match), (view.Status, view.Leader, view.Replicas[1].Lag));
    }

    [Theory]
    [InlineData(true, 1, 0, 0, 0, "Scheduled")]
    [InlineData(true, -59_999, 5, 0, 0, "Running")]
    [InlineData(true, -60_000, 5, 0, 0, "Overdue")]
    [InlineData(true, 1, 5, 6, 2, "Failing")]
    [InlineData(false, 1, 5, 0, 0, "Interrupted")]
    [InlineData(false, 1, 5, 6, 0, "No instance")]
    [InlineData(false, -60_000, 5, 6, 0, "Overdue")]
    public void A_job_is_rated_by_its_lock_and_its_runs(
        bool isHeld, long next, long started, long ended, int failures, string status)
    {
        GroupReport group = Group();
        group.Jobs.Add(new JobReport
        {
            HasInstance = isHeld,
            NextUnixMs = next,
            StartedUnixMs = started,
            EndedUnixMs = ended,
            Failures = failures,
        });

        Assert.Equal(status, Assert.Single(ViewOf(group).Work.Jobs).Status);
    }

    [Fact]
    public void A_group_has_a_size_only_if_its_node_reports_one()
    {
        GroupReport group = Group();
        Assert.True(ViewOf(group).Groups is [{ KeyCount: null, DataBytes: null }]);

        (group.KeyCount, group.DataBytes) = (2, 30);
        Assert.True(ViewOf(group).Groups is [{ KeyCount: 2, DataBytes: 30 }]);
    }

    [Theory]
    [InlineData(false, 250, 100, "", "out Replicating")]
    [InlineData(true, 40_000, 100, "", "in Behind")]
    [InlineData(false, 40_000, 40_000, "", "out No contact")]
    [InlineData(true, 250, 100, "refused", "in Failing")]
    public void A_link_has_a_direction_a_status_lag_and_an_rpo(
        bool isStandby, long rpoMs, long silenceMs, string error, string expected)
    {
        GroupReport group = Group();
        group.GeoRole = isStandby ? LinkRole.Standby : LinkRole.Primary;
        group.Links.Add(new LinkReport { Lag = 7, RpoMs = rpoMs, SinceContactMs = silenceMs, Error = error });

        LinkView link = Assert.Single(ViewOf(group).Links);
        Assert.Equal((expected, 7, rpoMs / 1000.0), ($"{link.Direction} {link.Status}", link.Lag, link.Rpo));
    }

    [Fact]
    public async Task Viewers_share_one_survey_a_second_even_if_one_of_them_leaves()
    {
        CountingSource source = new();
        await using DashboardFeed feed = new(source, _time, NullLogger.Instance);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => feed.ReadAsync(new DefaultHttpContext { RequestAborted = new(canceled: true) }));
        Task<DashboardState>[] viewers = [.. Enumerable.Range(0, 100).Select(_ => ReadAsync())];
        source.Released.SetResult();

        Assert.All(await Task.WhenAll(viewers), state => Assert.Equal("survey 1", state.Server));
        Assert.Equal("survey 1", (await ReadAsync()).Server);
        _time.Advance(DashboardFeed.Interval);
        Assert.Equal("survey 2", (await ReadAsync()).Server);

        Task<DashboardState> ReadAsync() => feed.ReadAsync(new DefaultHttpContext());
    }

    private static GroupReport Group() => new()
    {
        Status = new() { Group = "kv", Leader = new() { NodeId = 1 }, CommitIndex = 20_000 },
        Members = new() { Members = { Enumerable.Range(1, 3).Select(id => new Member { NodeId = id }) } },
        GeoRole = LinkRole.Primary,
    };

    private static DashboardState ViewOf(GroupReport group) =>
        SurveyView.Of(new([new(1, "", NodeState.Reported) { Report = new() { Groups = { group } } }]), self: 1);

    private void Sample()
    {
        _time.Advance(TimeSpan.FromSeconds(2));
        _history.Add(
            _time.GetUtcNow().ToUnixTimeMilliseconds(), new Dictionary<int, Activity> { [1] = _counter.Read() });
    }

    private void Record(int count, double seconds, string group, string operation, string outcome = "ok")
    {
        for (int i = 0; i < count; i++)
        {
            _durations.Record(
                seconds, new("group", group), new("operation", operation), new("level", ""), new("outcome", outcome));
        }
    }

    private sealed class CountingSource : IDashboardSource
    {
        private int _surveys;

        public TaskCompletionSource Released { get; } = new();

        public string AdminScope => "*";

        public ValueTask<Viewer> AdmitAsync(HttpContext http) => new(new Viewer(null));

        public IEnumerable<Fact> Observe() => [];

        public async Task<(DashboardState State, Dictionary<int, Activity> Requests)> SurveyAsync(
            CancellationToken cancellationToken)
        {
            int number = Interlocked.Increment(ref _surveys);
            await Released.Task.WaitAsync(cancellationToken);
            return (new($"survey {number}"), []);
        }
    }
}
