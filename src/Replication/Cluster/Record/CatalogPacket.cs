using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>What nodes tell each other about the catalog, outside its Raft group.</summary>
internal abstract record CatalogPacket;

/// <summary>Says how many committed changes the sender knows, and carries some that the receiver lacks. This reaches
/// witnesses and nodes that are not yet members, which the Raft group does not.</summary>
/// <param name="Catalog">The catalog's own group.</param>
/// <param name="Count">The number of changes that the sender knows.</param>
/// <param name="From">The number of changes before the page.</param>
/// <param name="Page">The changes; empty in an announcement.</param>
internal sealed record CatalogSync(GroupRecord Catalog, int Count, int From, IReadOnlyList<CatalogChange> Page)
    : CatalogPacket;

/// <summary>A step of a <see cref="FoundingRound"/>.</summary>
/// <param name="Round">Identifies the round in replies.</param>
/// <param name="Ballot">0 only asks, and makes the receiver write nothing.</param>
/// <param name="Proposal">The catalog to accept; null asks for a promise.</param>
internal sealed record FoundingRequest(long Round, long Ballot, GroupRecord? Proposal) : CatalogPacket
{
    /// <summary>Gets the receiver's vote after this request.</summary>
    public CatalogVote ApplyTo(CatalogVote vote) => Ballot < vote.Promised ? vote
        : Proposal is null ? vote with { Promised = Ballot }
        : vote with { Promised = Ballot, AcceptedBallot = Ballot, Accepted = Proposal };
}

/// <summary>The reply to a <see cref="FoundingRequest"/>.</summary>
/// <param name="Round">That of the request.</param>
/// <param name="Vote">The sender's durable vote.</param>
/// <param name="Catalog">The catalog, if the sender knows that one was founded.</param>
/// <param name="Nodes">The members of the sender's groups.</param>
internal sealed record FoundingReply(long Round, CatalogVote Vote, GroupRecord? Catalog, long[] Nodes) : CatalogPacket;

/// <summary>Asks a node about itself and its replicas of one store.</summary>
/// <param name="Round">Identifies the query in replies.</param>
/// <param name="Store">The name of a store or log; empty for none.</param>
internal sealed record StoreQuery(long Round, string Store) : CatalogPacket
{
    /// <summary>Gets whether it also asks if the node declares the store.</summary>
    public bool AsksDeclared { get; init; }
}

/// <summary>The reply to a <see cref="StoreQuery"/>.</summary>
/// <param name="Round">That of the query.</param>
/// <param name="IsDiskFull">Whether its disk is below the reserve.</param>
/// <param name="Replicas">Its groups with the name of the store or of a partition.</param>
internal sealed record StoreReport(long Round, bool IsDiskFull, ReplicaReport[] Replicas) : CatalogPacket
{
    /// <summary>Gets whether the sender was asked, and has the store in its startup definition.</summary>
    public bool IsDeclared { get; init; }
}

/// <summary>A request from one node's standby agent to another's, or the reply.</summary>
/// <param name="Round">Identifies the request in its reply.</param>
/// <param name="IsReply">Which of them it is.</param>
/// <param name="Message">The standby message.</param>
internal sealed record StandbyPacket(long Round, bool IsReply, ReadOnlyMemory<byte> Message) : CatalogPacket;

/// <summary>One replica in a <see cref="StoreReport"/>.</summary>
/// <param name="Group">Its group.</param>
/// <param name="Term">Its current term; -1 for a dormant state machine.</param>
/// <param name="Leads">Whether it leads, and has applied an entry of its term and the format entry.</param>
/// <param name="Epoch">The highest epoch that it knows; 0 for none.</param>
internal readonly record struct ReplicaReport(GroupId Group, long Term, bool Leads, int Epoch)
{
    public bool IsDormant => Term < 0;

    public static ReplicaReport OfDormant(GroupId group) => new(group, Term: -1, Leads: false, Epoch: 0);
}
