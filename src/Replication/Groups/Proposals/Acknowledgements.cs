using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>The answers to proposals whose entries are applied here: each goes out when its entry is known to be
/// wherever its proposer asked for.</summary>
/// <remarks>Only a leader knows where entries are: one that is none any more answers that nobody can say.</remarks>
internal sealed class Acknowledgements(RaftView raft, Func<Proposal, bool> mayAcknowledge)
{
    private readonly List<Held> _held = [];

    public bool IsEmpty => _held.Count == 0;

    /// <summary>Gets when the proposal arrived that has waited longest; null if none waits.</summary>
    public Instant? OldestArrivedAt => IsEmpty ? null : _held[0].Proposal.ArrivedAt;

    /// <summary>Gets what a write must ask for to meet both its own rule and a commit rule.</summary>
    /// <remarks><see cref="CopyRules.AllVoters"/> stays as it is, and so does a rule whose regions would be too
    /// many.</remarks>
    public static CopyRule? Combine(CopyRule? asked, CopyRule? commitRule)
    {
        if (asked is null || commitRule is null || CopyRules.AllVoters.Equals(asked))
        {
            return asked ?? commitRule;
        }

        string[] regions = [.. asked.Regions.Union(commitRule.Regions)];
        return regions.Length > Membership.MembersMax ? asked : new(
            Math.Max(asked.DataCopiesMin, commitRule.DataCopiesMin), Math.Max(asked.RegionsMin, commitRule.RegionsMin),
            regions);
    }

    /// <summary>Counts the voters with data that are known to have an entry on their disks.</summary>
    public int DataCopies(LogId id) => raft.DataCopies(id.Index);

    public bool CanMeet(CopyRule? rule) =>
        rule is null || CopyRules.AllVoters.Equals(rule) || rule.Obstacle(raft.Status.Membership.Members) is null;

    /// <summary>Answers, now or later.</summary>
    /// <param name="proposal">The proposal.</param>
    /// <param name="completion">How its entry fared.</param>
    public void Give(Proposal proposal, in ProposalCompletion completion)
    {
        if (completion.Outcome == WriteOutcome.Committed && proposal.Acknowledgement is { } rule
            && !IsMet(rule, completion.Id.Index))
        {
            _held.Add(new Held(proposal, rule, completion));
            return;
        }

        Respond(proposal, completion);
    }

    /// <summary>Gives the answers whose entries have arrived, and ends those that have waited too long.</summary>
    /// <param name="arrivedBefore">When a proposal whose time is over arrived at the latest.</param>
    public void Release(Instant arrivedBefore)
    {
        int kept = 0;
        bool isLeader = raft.IsLeader;
        for (int at = 0; at < _held.Count; at++)
        {
            Held held = _held[at];
            if (isLeader && IsMet(held.Rule, held.Completion.Id.Index))
            {
                Respond(held.Proposal, held.Completion with { DataCopies = DataCopies(held.Completion.Id) });
            }
            else if (!isLeader || held.Proposal.ArrivedAt <= arrivedBefore)
            {
                held.End();
            }
            else
            {
                _held[kept++] = held;
            }
        }

        _held.RemoveRange(kept, _held.Count - kept);
    }

    /// <summary>Ends everything as unknown.</summary>
    public void Clear()
    {
        foreach (Held held in _held)
        {
            held.End();
        }

        _held.Clear();
    }

    private void Respond(Proposal proposal, in ProposalCompletion completion) => proposal.Complete(
        mayAcknowledge(proposal) ? completion : new() { Outcome = WriteOutcome.Indeterminate, Id = completion.Id });

    // The leader's own copy is durable, because it has applied the entry.
    private bool IsMet(CopyRule rule, LogIndex index) => CopyRules.AllVoters.Equals(rule)
        ? raft.IsLeader
            && raft.Peers.All(peer => peer.MatchIndex >= index || !raft.Status.Membership.MayLead(peer.Peer))
        : raft.CopiedTo(rule) >= index;

    private readonly record struct Held(Proposal Proposal, CopyRule Rule, ProposalCompletion Completion)
    {
        // It is committed. Whether it is, or ever will be, where it was asked to be is what nobody can say.
        public void End() => Proposal.Complete(
            new ProposalCompletion { Outcome = WriteOutcome.Indeterminate, Id = Completion.Id });
    }
}
