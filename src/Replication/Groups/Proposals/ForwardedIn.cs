using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>A proposal that another node forwarded: its owner is there, the answer is a message.</summary>
internal sealed class ForwardedIn : Proposal
{
    private readonly TurnMessages _messages;
    private readonly NodeId _from;
    private readonly ForwardedProposal _message;
    private bool _isAnswered;

    public ForwardedIn(ReplicaGroup group, TurnMessages messages, NodeId from, ForwardedProposal message)
    {
        _messages = messages;
        _from = from;
        _message = message;
        Group = group;
        Payload = message.Command;
        Acknowledgement = message.Acknowledgement;
        TraceParent = message.TraceParent;
        if (StampHeader.LengthIn(message.Command.Span) == StampHeader.SingleBytes)
        {
            Attempt = new StampHeader(message.Command.Span).First;
            (Entry, Payload) = (message.Command, message.Command[StampHeader.SingleBytes..]);
        }
    }

    public NodeId From => _from;

    public override Term RequiredTerm => _message.Term;

    public override bool TryTake() => true;

    public override void Complete(in ProposalCompletion completion)
    {
        if (!_isAnswered)
        {
            _isAnswered = true;
            _messages.Send(_from, new ForwardedProposalReply(_message.Group, _message.RequestId, completion));
        }
    }

    public override void Expire(LogId id) =>
        Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate, Id = id });
}
