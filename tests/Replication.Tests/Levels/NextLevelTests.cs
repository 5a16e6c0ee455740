using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Tests.Levels;

/// <summary>The production agents, codec and catalog take three nodes to a level that no release has yet.</summary>
public sealed class NextLevelTests
{
    private static readonly ClusterLevel Present = FormatLevels.Newest;
    private static readonly ClusterLevel Next = Present + 1;

    private readonly CatalogMachine _catalog = new();
    private readonly Membership _members = new(TestCluster.InMemory(3).Select(member => member.InGroup()));
    private readonly SortedDictionary<int, Node> _nodes = [];
    private Instant _now;
    private bool _isFounding = true;

    [Fact]
    public void A_rolling_upgrade_raises_the_level_after_the_last_node()
    {
        Found();
        foreach (int node in (int[])[1, 2, 3])
        {
            AssertLevel(Present);
            Start(node, Next);
            Run();
        }

        AssertLevel(Next);
        Assert.Equal(_members, _catalog.Placement.Roster.ActiveMembers());
        int sent = _nodes.Values.Sum(node => node.Sent);
        Run();
        Assert.Equal(sent, _nodes.Values.Sum(node => node.Sent));
    }

    [Fact]
    public void A_node_that_holds_the_upgrade_keeps_the_gate_closed()
    {
        Found();
        Start(1, Next);
        Start(2, Next);
        Start(3, Next, allowed: Present);
        Run();

        AssertLevel(Present);
        Assert.Equal([new NodeId(3)], _nodes[1].Agent.Status.WaitingFor);
        Start(3, Next);
        Run();
        AssertLevel(Next);
    }

    [Fact]
    public void A_stopped_founder_keeps_the_gate_of_an_existing_cluster_closed()
    {
        Found();
        _nodes.Remove(3);
        Start(1, Next);
        Start(2, Next);
        Run();

        AssertLevel(Present);
    }

    [Fact]
    public void A_node_that_was_rolled_back_no_longer_counts_as_willing()
    {
        Found();
        Start(1, Next);
        Start(2, Next);
        Run();
        Start(2, Present);
        Start(3, Next);
        Run();

        AssertLevel(Present);
    }

    [Fact]
    public void A_majority_founds_a_new_cluster_at_the_newest_level_in_one_step()
    {
        Start(1, Next);
        Start(2, Next);
        Run();

        AssertLevel(Next);
        Assert.Single(_catalog.State.Changes);
    }

    [Fact]
    public void A_founder_of_the_present_release_is_never_taken_for_absent()
    {
        Start(1, Next);
        Start(2, Next);
        Start(3, Present);
        _nodes[3].IsPaused = true;
        Run();

        AssertLevel(ClusterLevel.None);
        _nodes[3].IsPaused = false;
        Run();
        AssertLevel(Present);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void An_existing_cluster_gets_its_record_without_a_dead_node_only_once_that_is_being_removed(int asked)
    {
        _isFounding = false;
        Start(1, Present);
        Start(2, Present);
        Run();
        AssertLevel(ClusterLevel.None);

        _nodes[asked].Agent.Excuse([new(3)]);
        Run();

        AssertLevel(Present);
    }

    [Fact]
    public void The_record_never_leaves_out_a_majority_or_a_node_that_responds()
    {
        _isFounding = false;
        Start(1, Present);
        _nodes[1].Agent.Excuse([new(2), new(3)]);
        Run();
        AssertLevel(ClusterLevel.None);

        Start(2, Present, allowed: ClusterLevel.None);
        Run();

        AssertLevel(ClusterLevel.None);
    }

    [Fact]
    public void New_groups_keep_the_recorded_format_while_a_later_level_is_only_promised() =>
        Assert.Equal(Present, new NodeLevel { Recorded = Present, Promised = Next }.OfNewGroups);

    private void Found()
    {
        Array.ForEach([1, 2, 3], node => Start(node, Present));
        Run();
    }

    private void Start(int node, ClusterLevel release, ClusterLevel? allowed = null) => _nodes[node] =
        new(this, new(node), release, allowed ?? release, _nodes.GetValueOrDefault(node)?.Level.Promised ?? default);

    private void Run()
    {
        for (int step = 0; step < 200; step++)
        {
            _now += TimeSpan.FromMilliseconds(50);
            Array.ForEach([.. _nodes.Values.Where(node => !node.IsPaused)], node => node.Agent.Step(_now));
        }
    }

    private void AssertLevel(ClusterLevel level)
    {
        Assert.Equal((level, level), (_catalog.State.Level, _catalog.Placement.Level));
        Assert.All(_nodes.Values, node => Assert.Equal((level, level), (node.Level.Promised, node.Level.Recorded)));
    }

    /// <summary>A node without groups. Node 1 leads the catalog, which commits at once.</summary>
    private sealed class Node : IRecordNode, ITransport
    {
        private readonly NextLevelTests _test;
        private readonly ClusterLevel _release;

        public Node(NextLevelTests test, NodeId id, ClusterLevel release, ClusterLevel allowed, ClusterLevel promised)
        {
            (_test, Id, _release, Level.Promised) = (test, id, release, promised);
            Agent = new(this, Level, new(allowed, test._isFounding, TimeSpan.FromSeconds(2)));
        }

        public NodeLevel Level { get; } = new();

        public RecordAgent Agent { get; }

        public bool IsPaused { get; set; }

        public int Sent { get; private set; }

        public NodeId Id { get; }

        public ITransport Transport => this;

        public int Incarnation => 1;

        public Membership Founders => _test._members;

        public CatalogState Catalog => _test._catalog.State;

        public GroupStatus CatalogStatus => new()
        {
            Name = "catalog",
            Raft = new RaftStatus
            {
                Role = Id.Value == 1 ? RaftRole.Leader : RaftRole.Follower,
                Leader = new(1),
                Membership = Founders,
            },
            Peers = [],
            AppliedId = default,
            AppliedTimestamp = default,
            CheckpointId = default,
            LogBytes = 0,
        };

        public int GroupsVersion => 0;

        public ClusterLevel LevelOf(NodeId node) =>
            _test._nodes.GetValueOrDefault(node.Value)?._release ?? ClusterLevel.None;

        public bool IsConnectedTo(NodeId peer) => _test._nodes.ContainsKey(peer.Value);

        public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

        public IReadOnlyList<HeldGroup> ListGroups() => [];

        public NodeId[] ListNodes() => [.. Founders.Members.Select(member => member.Id)];

        public bool Allows(string store, NodeId node) => true;

        public void Promise(ClusterLevel level, bool isFounding) => Level.Promised = level;

        public void Propose(IReadOnlyList<CatalogChange> changes) => _test._catalog.ExecuteAll(changes);

        public void Send(NodeId receiver, PeerMessage message)
        {
            var report = (RecordReport)CatalogCodec.ReadPacket(((CatalogMessage)message).Packet);
            Assert.True(report.Level <= LevelOf(receiver), $"Node {receiver} could not read the report.");
            _test._nodes[receiver.Value].Agent.Received(Id, report);
            Sent++;
        }

        public void FoundCatalog() => throw new NotSupportedException();

        public void Found(GroupRecord record, Membership founders) => throw new NotSupportedException();

        public void Discard(GroupRecord record) => throw new NotSupportedException();

        public void SetMembers(IReadOnlyList<ClusterMember> members) => throw new NotSupportedException();

        public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) => default;

        public ValueTask DisposeAsync() => default;
    }
}
