using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>One attempt to agree on the id and the founders of the catalog's Raft group.</summary>
/// <remarks>
/// This is single-decree Paxos whose quorum is every node. No existing group could decide instead without a new command
/// format. A survey comes first, in which nobody writes: it is the upgrade gate. A node that knows of a member outside
/// the quorum does not count, so a proposer with an outdated member list gets nowhere, and any two quorums overlap.
/// </remarks>
/// <param name="id">Identifies the round in replies.</param>
/// <param name="self">The proposer, which is one of the nodes.</param>
/// <param name="nodes">The members of the proposer's groups.</param>
/// <param name="candidate">What to propose if no node has accepted anything.</param>
internal sealed class FoundingRound(long id, NodeId self, IReadOnlyList<NodeId> nodes, GroupRecord candidate)
{
    private readonly SortedSet<NodeId> _missing = [.. nodes];
    private readonly NodeId[] _voters = [.. nodes.Where(candidate.Founders!.IsVoter)];
    private IReadOnlyList<NodeId> _absent = [];
    private long _highestPromise;
    private CatalogVote _highestAccepted = CatalogVote.None;

    /// <summary>Gets what to send to the <see cref="Missing"/> nodes, as often as needed.</summary>
    public FoundingRequest Request { get; private set; } = new(id, 0, null);

    /// <summary>Gets the nodes that the current step waits for.</summary>
    public IReadOnlyCollection<NodeId> Missing => _missing;

    /// <summary>Gets the members of other nodes' groups that the proposer does not know.</summary>
    public SortedSet<long> Strangers { get; } = [];

    /// <summary>Gets the catalog, once it is decided.</summary>
    public GroupRecord? Decided { get; private set; }

    /// <summary>Gets whether a higher ballot has ended this round.</summary>
    public bool IsPreempted { get; private set; }

    /// <summary>Gets whether the survey has shown that there is no catalog: a majority has accepted none.</summary>
    /// <remarks>A majority of the voters is enough, so that learners are not needed for a read. A founding needs every
    /// node except a minority. If that left out a majority of the voters, the catalog has never committed anything.
    /// </remarks>
    public bool FoundNone => Request.Ballot == 0 && Decided is null && _highestAccepted.Accepted is null
        && (HasMajorityReplied(nodes) || HasMajorityReplied(_voters));

    public void Receive(NodeId from, FoundingReply reply)
    {
        if (reply.Round != id || Decided is not null)
        {
            return;
        }

        (Decided, CatalogVote vote) = (reply.Catalog, reply.Vote);
        long[] unknown = [.. reply.Nodes.Except(nodes.Select(node => (long)node.Value))];
        Strangers.UnionWith(unknown);
        IsPreempted |= Request.Ballot > 0 && vote.Promised > Request.Ballot;
        bool agrees = Request.Ballot == 0
            || (Request.Proposal is null ? vote.Promised : vote.AcceptedBallot) == Request.Ballot;
        if (Decided is not null || unknown.Length > 0 || !agrees || !_missing.Remove(from))
        {
            return;
        }

        _highestPromise = Math.Max(_highestPromise, vote.Promised);
        _highestAccepted = vote.AcceptedBallot > _highestAccepted.AcceptedBallot ? vote : _highestAccepted;
        if (_missing.Count == 0 && Request.Ballot > 0)
        {
            Advance();
        }
    }

    /// <summary>Stops waiting for absent founders, or for nodes that are being removed. They must be a minority.
    /// </summary>
    public void Excuse(IReadOnlyList<NodeId> absent)
    {
        if (Request.Ballot == 0 && _absent.Count == 0)
        {
            _absent = absent;
            _missing.ExceptWith(absent);
        }
    }

    /// <summary>Ends a complete survey, and starts to collect promises. Does nothing at any other time.</summary>
    public void Propose()
    {
        if (_missing.Count == 0 && Request.Ballot == 0)
        {
            Ask(new FoundingRequest(id, (((_highestPromise >> 32) + 1) << 32) | (uint)self.Value, null));
        }
    }

    private bool HasMajorityReplied(IReadOnlyList<NodeId> among) => among.Count(_missing.Contains) * 2 < among.Count;

    private void Advance()
    {
        Decided = Request.Proposal;
        if (Decided is null)
        {
            Ask(Request with { Proposal = _highestAccepted.Accepted ?? candidate });
        }
    }

    private void Ask(FoundingRequest request)
    {
        Request = request;
        _missing.UnionWith(nodes.Except(_absent));
    }
}
