using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>What a <see cref="DropMessage"/> says. The numbers are sent.</summary>
internal enum DropStep : byte
{
    /// <summary>A member asks the leader whether it may delete its tables.</summary>
    Request,

    /// <summary>The leader asks a voter whether its replica is intact.</summary>
    Poll,

    /// <summary>The response to <see cref="Poll"/>, if it is.</summary>
    Intact,

    /// <summary>The response to <see cref="Request"/>, once the grant is committed.</summary>
    Granted,

    /// <summary>The leader asks the holder whether it still needs its grant.</summary>
    Inquiry,

    /// <summary>The response to <see cref="Inquiry"/>, if it has tables and will never use the grant again.</summary>
    Returned,
}

/// <summary>A message about a member's permission to delete its tables.</summary>
internal sealed class DropMessage(GroupId group, DropStep step, Term term, long ticket, Instant askedAt)
    : PeerMessage(group)
{
    public DropStep Step => step;

    /// <summary>Gets the sender's term. A receiver in another term ignores the message.</summary>
    public Term Term => term;

    public long Ticket => ticket;

    /// <summary>Gets when the question was sent, by the clock of the node that asked.</summary>
    public Instant AskedAt => askedAt;

    public override bool IsBulk => false;

    public override int SizeBytes => 48;

    public DropMessage Reply(DropStep response) => new(Group, response, term, ticket, askedAt);
}
