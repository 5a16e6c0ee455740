using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>A node leaves a placed group, frees its replica and returns, under virtual time.</summary>
public sealed class ReplicaMoveTests
{
    private const int MoveRate = 256 << 10;

    private readonly SteppedCluster _cluster = new(isPlaced: true, joiners: 1, settings: boot => new GroupSettings
    {
        BootId = boot,
        CheckpointLogBytes = 1 << 20,
        TrailingEntries = 40,
        Snapshots = new() { MaxMoveBytesPerSecond = MoveRate },
    });

    private readonly SteppedNode _leader;
    private readonly SteppedNode _moved;
    private readonly SteppedNode _other;
    private readonly SteppedNode _spare;

    public ReplicaMoveTests()
    {
        (_leader, _moved, _spare) = (_cluster.ElectLeader(), _cluster.Follower, _cluster.Nodes[3]);
        _other = _cluster.Nodes.Except([_leader, _moved, _spare]).Single();
        _cluster.Commit(_moved, "first");
        _cluster.RunFor(0.1);
    }

    [Fact]
    public void An_emptied_node_does_not_elect_a_candidate_of_the_old_members()
    {
        _cluster.Isolate(_other);
        _cluster.Commit(_leader, "acknowledged");
        Change(Voter(_leader), Voter(_moved), Voter(_other), Learner(_spare));
        LogId removal = Change(Voter(_leader), Voter(_other), Voter(_spare));
        _cluster.Kill(_leader);
        _cluster.Kill(_spare);

        // The second replica is empty, and must not lower the floor.
        FreeAndRejoin(removal);
        FreeAndRejoin(removal);
        _cluster.Heal();

        Assert.False(_cluster.RunUntil(() => _other.IsLeader, seconds: 5));
        Assert.False(GrantsVote(_other, new Term(100), _other.Status.Raft.LastLogId));
        Assert.True(GrantsVote(_spare, new Term(101), removal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_returning_node_keeps_its_term_and_vote(bool restarts)
    {
        LogId removal = Remove();
        Assert.True(GrantsVote(_other, new Term(9), removal));
        FreeAndRejoin(removal);
        if (restarts)
        {
            _cluster.Kill(_moved);
            _moved.Start();
        }

        Assert.Equal(LogId.Zero, _moved.Status.Raft.LastLogId);
        Assert.Empty(_moved.Status.Raft.Membership.Members);
        Assert.False(GrantsVote(_leader, new Term(9), removal));
        Assert.True(GrantsVote(_other, new Term(9), removal));
    }

    [Fact]
    public void A_node_that_replays_its_time_as_the_only_voter_neither_leads_nor_serves()
    {
        LogId alone = Change(Voter(_moved), Learner(_leader));
        Fill(10);
        Change(Voter(_leader), Learner(_moved));
        FreeAndRejoin(Change(Voter(_leader)));

        _cluster.Loses = (_, to, _) => to == _moved.Id && _moved.Status.Raft.LastLogId.Index >= alone.Index;
        Change(Voter(_leader), Learner(_moved));

        Assert.False(_cluster.RunUntil(() => _moved.IsLeader || _moved.Group.Presence!.IsServing, seconds: 5));
        Assert.Equal([Voter(_moved)], _moved.Status.Raft.Membership.Members.Where(member => member.Votes));
        _cluster.Loses = (_, _, _) => false;
        AssertCatchesUp(_moved);
    }

    [Fact]
    public void Calls_are_routed_to_a_new_replica_only_once_it_votes()
    {
        Change([.. _cluster.Founders.Members, Learner(_spare)]);
        AssertCatchesUp(_spare);
        Assert.False(_spare.Group.Presence!.IsServingVoter);

        Change(Voter(_leader), Voter(_other), Voter(_spare));
        Assert.True(_spare.Group.Presence.IsServingVoter);
        Assert.False(_moved.Group.Presence!.IsServingVoter);
    }

    [Fact]
    public void A_removal_from_an_earlier_placement_frees_nothing()
    {
        Assert.False(_moved.Free(2, LogId.Zero));
        LogId removal = Remove();
        Change(Voter(_leader), Voter(_other), Learner(_moved));
        Assert.False(_moved.Free(2, removal));
        AssertCatchesUp(_moved);

        LogId second = Remove();
        Assert.False(_moved.Free(2, removal));
        Assert.True(_moved.Free(4, second));
        _moved.Rejoin(5);
        Assert.False(_moved.Free(4, second));
    }

    [Fact]
    public void A_deposed_leader_is_freed_although_its_uncommitted_entries_name_it()
    {
        _cluster.Isolate(_leader);
        TestProposal[] lost = [.. Enumerable.Range(0, 20).Select(i => _leader.Propose($"{i}"))];
        _leader.Propose(_cluster.Founders, [.. _cluster.Founders.Members, Learner(_spare)]);
        _cluster.RunFor(3);
        LogId removal = Change(Voter(_moved), Voter(_other));

        Assert.True(_leader.Status.Raft.MembershipIndex > removal.Index);
        Assert.True(_leader.Free(2, removal));
        Assert.All(lost, write => Assert.Equal(WriteOutcome.Indeterminate, write.Result?.Outcome));
    }

    [Fact]
    public void An_acknowledgement_of_the_freed_log_neither_promotes_nor_stalls_the_learner()
    {
        LogId removal = Remove();
        FreeAndRejoin(removal);
        _cluster.Loses = (_, to, message) => to == _moved.Id && message is RaftPeerMessage { Message: AppendEntries };
        Change(Voter(_leader), Voter(_other), Learner(_moved));
        Deliver(_leader, new AppendEntriesReply
        {
            From = _moved.Id,
            To = _leader.Id,
            Term = removal.Term,
            Success = true,
            MatchIndex = removal.Index,
        });

        TestProposal promotion = _leader.Propose(_leader.Status.Raft.Membership, [.. _cluster.Founders.Members]);
        _cluster.RunFor(0.2);
        Assert.Equal(RejectReason.MemberNotCaughtUp, promotion.Result?.Reason);

        _cluster.Loses = (_, _, _) => false;
        AssertCatchesUp(_moved);
        _cluster.RunFor(0.1);
        Change([.. _cluster.Founders.Members]);
        Assert.Equal(removal.Term, _leader.Status.Raft.CurrentTerm);
    }

    [Fact]
    public void Only_a_heartbeat_beyond_the_freed_log_is_taken_for_a_rolled_back_disk()
    {
        LogId removal = Remove();
        FreeAndRejoin(removal);
        Heartbeat late = new()
        {
            From = _leader.Id,
            To = _moved.Id,
            Term = removal.Term,
            CommitIndex = removal.Index,
            Round = 1,
        };
        Deliver(_moved, late);
        Assert.Null(_moved.Fault);
        Deliver(_moved, late with { CommitIndex = removal.Index.Next() });
        Assert.IsType<DataDirectoryException>(_moved.Fault);
    }

    [Fact]
    public void Forwarded_writes_of_a_returned_replica_are_not_taken_for_duplicates()
    {
        FreeAndRejoin(Remove());
        Change(Voter(_leader), Voter(_other), Learner(_moved));
        _cluster.Commit(_moved, "second");
        Assert.Equal(["first", "second"], _leader.Machine.Commands);
    }

    [Fact]
    public void A_removed_leader_hands_over_at_once_and_every_write_has_a_known_outcome()
    {
        List<TestProposal> writes = [];
        _leader.Propose(_cluster.Founders, Voter(_moved), Voter(_other));
        for (int i = 0; i < 100; i++)
        {
            writes.AddRange([_leader.Propose($"own {i}"), _other.Propose($"forwarded {i}")]);
            _cluster.RunFor(0.0005);
        }

        Assert.True(_cluster.RunUntil(() => writes[^1].IsCommitted, seconds: 0.05));
        Assert.All(writes, write => Assert.True(
            write.IsCommitted || write.Error is GroupRemovedException { IsMoved: true },
            $"{write.Text}: {write.Result?.Outcome}"));
        Assert.Equal(
            writes.Where(write => write.IsCommitted).Select(write => write.Text).Order(),
            _cluster.Leader.Machine.Commands.Skip(1).Order());
    }

    [Theory]
    [InlineData(30, false)]
    [InlineData(80, true)]
    public void The_copy_keeps_to_its_rate(int entries, bool needsSnapshot)
    {
        Fill(entries);
        Assert.Equal(needsSnapshot, _leader.Status.Raft.CompactedIndex > LogIndex.Zero);
        Instant start = _cluster.Now;
        Change([.. _cluster.Founders.Members, Learner(_spare)]);
        AssertCatchesUp(_spare);

        double expected = entries * 30_000.0 / MoveRate;
        Assert.InRange((_cluster.Now - start).TotalSeconds, 0.85 * expected, 1.2 * expected);
    }

    [Fact]
    public void A_freed_replica_releases_the_write_ahead_log()
    {
        Fill(30);
        LogId removal = Remove();
        Assert.InRange(_moved.WrittenBytes, 900_000, long.MaxValue);
        Assert.True(_moved.Free(2, removal));
        Assert.InRange(_moved.WrittenBytes, 0, 1 << _cluster.LogOptions.SegmentSizeBits);
    }

    private static RaftMember Voter(SteppedNode node) => new(node.Id);

    private static RaftMember Learner(SteppedNode node) => new(node.Id, Role: MemberRole.Learner);

    private LogId Remove() => Change(Voter(_leader), Voter(_other));

    private LogId Change(params RaftMember[] members)
    {
        _cluster.Leader.Propose(_cluster.Leader.Status.Raft.Membership, members);
        _cluster.RunFor(0.2);
        Assert.Equal(new Membership(members), _cluster.Leader.Status.Raft.Membership);
        return _cluster.Leader.Status.AppliedId;
    }

    private void FreeAndRejoin(LogId removal)
    {
        Assert.True(_moved.Free(_moved.Record!.Generation + 1, removal));
        _moved.Rejoin(_moved.Record.Generation + 1);
    }

    private void Fill(int entries)
    {
        for (int i = 0; i < entries; i++)
        {
            _cluster.Commit(_cluster.Leader, new string('x', 30_000));
        }

        _cluster.RunFor(0.1);
    }

    private void AssertCatchesUp(SteppedNode node)
    {
        Assert.True(_cluster.RunUntil(() => node.Group.Presence!.IsServing), node.Fault?.Message);
        Assert.Equal(_cluster.Leader.Machine.Commands, node.Machine.Commands);
    }

    private void Deliver(SteppedNode to, RaftMessage message)
    {
        to.Receive(message.From, new RaftPeerMessage(to.Group.Id, message, []));
        _cluster.RunFor(0.01);
    }

    private bool GrantsVote(SteppedNode candidate, Term term, LogId last)
    {
        bool isGranted = false;
        _cluster.Loses = (from, _, message) =>
        {
            isGranted |= message is RaftPeerMessage { Message: RequestVoteReply { Granted: true } };
            return from == _moved.Id;
        };
        Deliver(_moved, new RequestVote
        {
            From = candidate.Id,
            To = _moved.Id,
            Term = term,
            LastLogId = last,
            IsLeadershipTransfer = true,
        });
        return isGranted;
    }
}
