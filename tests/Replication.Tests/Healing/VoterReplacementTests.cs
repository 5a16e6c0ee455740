using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Healing;

/// <summary>The cases that the simulator does not have. Node 1 leads, voter 3 is dead, and node 4 is a learner.
/// </summary>
public sealed class VoterReplacementTests
{
    private const int ReplaceSeconds = 20;

    [Fact]
    public void A_dead_voter_is_replaced_after_the_delay()
    {
        Leader leader = new();

        leader.Run(ReplaceSeconds);
        Assert.Empty(leader.Proposed);
        leader.Run(5);

        Assert.Equal("(1 2 3 4:Learner) to (1 2 4)", Assert.Single(leader.Proposed));
    }

    [Fact]
    public void The_members_of_a_placed_group_are_left_alone()
    {
        Leader leader = new() { IsPlaced = true };

        leader.Run(3 * ReplaceSeconds);

        Assert.Empty(leader.Proposed);
    }

    [Fact]
    public void A_pause_of_the_leader_is_no_silence_of_a_voter()
    {
        Leader leader = new();
        leader.Run(1);

        leader.Now += TimeSpan.FromHours(1);
        leader.Run(ReplaceSeconds / 2);

        Assert.Empty(leader.Proposed);
        Assert.True(leader.Sent > 0);
    }

    [Fact]
    public void A_change_by_an_operator_postpones_the_replacement_until_the_new_member_has_the_data()
    {
        Leader leader = new();
        leader.Run(ReplaceSeconds - 1);

        leader.Members.Add(new(new NodeId(5), Role: MemberRole.Learner));
        leader.Behind.Add(5);
        leader.Run(3 * ReplaceSeconds);

        Assert.Empty(leader.Proposed);
        Assert.Contains(leader.Lines, line => line.Contains("an operator changed", StringComparison.Ordinal));
        Assert.Contains(leader.Lines, line => line.Contains("5 is still receiving", StringComparison.Ordinal));
        leader.Behind.Clear();
        leader.Run(5);
        Assert.Single(leader.Proposed);
    }

    [Theory]
    [InlineData("none", "there is no spare")]
    [InlineData("behind", "learner 4 is not caught up")]
    [InlineData("dead", "learner 4 has not been responding steadily")]
    [InlineData("excluded", "learner 4 is excluded by a residency rule")]
    [InlineData("draining", "learner 4 is draining")]
    [InlineData("needed", "its replica of 'single' must be replaced first")]
    [InlineData("copies", "cannot commit the change: 3 data copies are required")]
    public void An_obstacle_is_logged_once_and_nothing_is_proposed(string obstacle, string text)
    {
        Leader leader = new() { IsAllowed = obstacle != "excluded", Rule = new(obstacle == "copies" ? 3 : 1) };
        leader.Members.RemoveAll(member => obstacle == "none" && !member.Votes);
        leader.Behind.Add(obstacle == "behind" ? 4 : 0);
        leader.State = obstacle == "needed" ? leader.State.Add(new(new(2), "single", 1, [new(3)]))
            : leader.State.Apply(new SetDraining(new(4), obstacle == "draining"));
        leader.Dead.Add(obstacle == "dead" ? 4 : 0);

        leader.Run(ReplaceSeconds + 10);

        Assert.Empty(leader.Proposed);
        Assert.Contains(text, Assert.Single(leader.Lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removed_node_gets_no_replicas_while_the_catalog_still_lists_it(bool isRemoved)
    {
        Leader leader = new();
        Membership members = new(leader.Members);
        Roster roster = Roster.Of(members);
        NodeRecord self = new(leader.Members[0], isRemoved ? NodeState.Removed : NodeState.Active);
        var state = leader.State with { Roster = roster with { Nodes = roster.Nodes.SetItem(self.Id, self) } };
        NodeTracker tracker = new(new(leader, new(TimeSpan.FromSeconds(1), default, default), leader));

        Assert.Equal(!isRemoved, tracker.View(state, members).HealthOf(self.Id).IsUsable);
    }

    [Fact]
    public void A_node_waits_while_another_has_the_turn()
    {
        Leader leader = new() { ReportOfNode2 = new(0, default, true, HealingActivity.Acting, []) };

        leader.Run(2 * ReplaceSeconds);
        Assert.Empty(leader.Proposed);
        leader.ReportOfNode2 = null;
        leader.Run(5);

        Assert.Single(leader.Proposed);
    }

    // Each letter is a member's region, a capital for a witness. The first voter is dead, and the spare comes last.
    [Theory]
    [InlineData("abca", true)]
    [InlineData("abcd", true)]
    [InlineData("abcb", false)]
    [InlineData("aabc", true)]
    [InlineData("aabb", false)]
    [InlineData("baaa", false)]
    [InlineData("aabbcc", true)]
    [InlineData("abcdeb", false)]
    [InlineData("Cabc", true)]
    [InlineData("Caba", false)]
    [InlineData("abCc", false)]
    public void A_spare_of_another_region_must_not_concentrate_the_votes(string regions, bool isAllowed)
    {
        RaftMember[] members = [.. regions.Select((region, at) => new RaftMember(
            new NodeId(at + 1), Region: $"{char.ToUpperInvariant(region)}",
            Role: at == regions.Length - 1 ? MemberRole.Learner
                : char.IsUpper(region) ? MemberRole.Witness : MemberRole.Voter))];

        Assert.Equal(
            isAllowed, new VoterChoice([], CopyRule.Majority).LossOf(members, members[0], members[^1]) is null);
    }

    private sealed class Leader : IPlacementNode, ITransport, ILogger
    {
        private readonly PlacementAgent _agent;

        public Leader()
        {
            TimeSpan delay = TimeSpan.FromSeconds(ReplaceSeconds);
            _agent = new(this, new(TimeSpan.FromSeconds(1), delay, delay) { IsAutomatic = true }, this);
        }

        public List<RaftMember> Members { get; } =
            [new(new(1)), new(new(2)), new(new(3)), new(new(4), Role: MemberRole.Learner)];

        public HashSet<int> Dead { get; } = [3];

        public HashSet<int> Behind { get; } = [];

        public List<string> Proposed { get; } = [];

        public List<string> Lines { get; } = [];

        public bool IsPlaced { get; init; }

        public bool IsAllowed { get; init; } = true;

        public CopyRule Rule { get; init; } = CopyRule.Majority;

        public HealthReport? ReportOfNode2 { get; set; }

        public PlacementState State { get; set; } = PlacementState.Empty;

        public GroupStatus? CatalogStatus => null;

        public GroupId CatalogId => default;

        public IEnumerable<NodeId> Peers => Members.Select(member => member.Id);

        public int RefusedCopies => 0;

        public long? FreeBytes => null;

        public int GroupCount => 1;

        public int ReplicaCount => 0;

        public Instant Now { get; set; }

        public int Sent { get; private set; }

        public NodeId Id => new(1);

        public IEnumerable<GroupId> Groups => [new GroupId(1)];

        public ITransport Transport => this;

        public bool IsDiskFull => false;

        public void Run(int seconds)
        {
            for (int i = 0; i < seconds; i++)
            {
                if (ReportOfNode2 is not null)
                {
                    _agent.Heard(new NodeId(2), ReportOfNode2);
                }

                _agent.Step(Now);
                Now += TimeSpan.FromSeconds(1);
            }
        }

        public FlushSummary ReadFlushes(Instant now) => default;

        public GroupStatus? StatusOf(GroupId group) => group.Value != 1 ? null : new()
        {
            Name = "kv",
            Raft = new() { Role = RaftRole.Leader, Leader = Id, CommitIndex = new(9), Membership = new(Members) },
            Peers = [.. Members.Skip(1).Select(member => new PeerStatus(
                member.Id, new(Behind.Contains(member.Id.Value) ? 1 : 9), new(10), ProgressMode.Replicate,
                !Dead.Contains(member.Id.Value)))],
            AppliedId = default,
            AppliedTimestamp = default,
            CheckpointId = default,
            LogBytes = 0,
            CommitRule = Rule,
            IsPlaced = IsPlaced,
        };

        public bool AllowsPlacement(string group, NodeId peer) => IsAllowed;

        public ReplicaRecord RecordOf(GroupId group) => default;

        public bool IsDormant(UnplacedGroup group) => false;

        public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands) => throw new NotSupportedException();

        public void Found(PlacedGroup group) => throw new NotSupportedException();

        public void Adopt(PlacedGroup group) => throw new NotSupportedException();

        public void Join(PlacedGroup group) => throw new NotSupportedException();

        public void Free(PlacedGroup group) => throw new NotSupportedException();

        public void Propose(GroupId group, Proposal proposal) =>
            Proposed.Add($"{MembershipRequest.TryRead(proposal.Payload)}");

        public void TransferLeadership(GroupId group, NodeId target) => Proposed.Add($"leader {target}");

        public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

        public void Send(NodeId receiver, PeerMessage message) => Sent++;

        public void SetMembers(IReadOnlyList<ClusterMember> members) => throw new NotSupportedException();

        public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public ValueTask DisposeAsync() => default;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => Lines.Add(formatter(state, exception));
    }
}
