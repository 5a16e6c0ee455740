using Replication.Groups.Persistence;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>The stages that a group's proposals pass through. A proposal is in exactly one of them.</summary>
/// <remarks>On a leader: <see cref="Queue"/>, <see cref="Batch"/>, <see cref="Pending"/>, and then
/// <see cref="Acknowledgements"/>. On a follower: <see cref="Queue"/>, and then <see cref="Forwarder"/>.</remarks>
internal sealed class GroupProposals
{
    private readonly GroupContext _group;

    public GroupProposals(
        GroupContext group, GroupOrigin origin, GroupLogWriter writer, PendingProposals pending,
        MemberResources resources, ProposalBackpressure backpressure)
    {
        (_group, Pending) = (group, pending);
        IWriteGuard? guard = origin.Guard;
        Acknowledgements = new Acknowledgements(
            group.Raft, proposal => guard?.MayAcknowledge(proposal.LentPayload, group.Turn.Now) != false);
        Batch = new ProposalBatch(group, writer, pending, origin.Machine, origin.Duties, guard);
        Forwarder = new ProposalForwarder(group, origin.Machine, origin.BootIdOf(group.Settings));
        Stamper = new WriteStamper(group, origin.Machine, origin.BootIdOf(group.Settings));
        RecordExpiry = new WriteRecordExpiry(group);
        WriteAdmission admission = new(group.Name, origin.Machine, resources, group.Turn) { Guard = guard };
        ProposalGate gate = new(group, admission, Acknowledgements, backpressure);
        QueueAdmission entrance = new(group, origin.Duties, resources, Forwarder, pending);
        Queue = new ProposalQueue(group, entrance, gate, new BatchPacing(group, writer), Batch, Forwarder, pending);
    }

    public WriteStamper Stamper { get; }

    public WriteRecordExpiry RecordExpiry { get; }

    /// <summary>Gets the proposals that wait for a leader or for room.</summary>
    public ProposalQueue Queue { get; }

    /// <summary>Gets the proposals that were sent to the leader.</summary>
    public ProposalForwarder Forwarder { get; }

    /// <summary>Gets the proposals of the current step.</summary>
    public ProposalBatch Batch { get; }

    /// <summary>Gets the proposals that are in the log and not applied yet.</summary>
    public PendingProposals Pending { get; }

    /// <summary>Gets the applied proposals that wait for more copies.</summary>
    public Acknowledgements Acknowledgements { get; }

    public bool IsEmpty => Pending.IsEmpty && Acknowledgements.IsEmpty && Forwarder.IsEmpty && Queue.IsEmpty;

    /// <summary>Gets when any stage next needs a turn.</summary>
    public Instant Deadline => Instant.Min(
        Instant.Min(TimeoutOf(Pending.OldestUnexpired?.ArrivedAt), TimeoutOf(Acknowledgements.OldestArrivedAt)),
        Instant.Min(Forwarder.Deadline, Queue.Deadline));

    /// <summary>Handles the leader's response to a forwarded proposal.</summary>
    public void Receive(NodeId from, ForwardedProposalReply reply)
    {
        if (Forwarder.Receive(from, reply) is { } refused)
        {
            Queue.Requeue(refused);
        }
    }

    /// <summary>Ends the proposals that timed out, and acknowledges those that now have their copies.</summary>
    public void Settle()
    {
        long timeout = _group.Settings.WriteTimeout.Ticks * TimeSpan.NanosecondsPerTick;
        Instant arrivedBefore = new(Math.Max(-1, _group.Turn.Now.Nanoseconds - timeout));
        Pending.Expire(arrivedBefore);
        Acknowledgements.Release(arrivedBefore);
        Forwarder.Expire(arrivedBefore);
        Queue.Expire();
        Queue.MeasureLoad();
        Forwarder.Account();
    }

    public void TrimExcess()
    {
        Batch.TrimExcess();
        Pending.TrimExcess();
        Forwarder.TrimExcess();
    }

    /// <summary>Ends all proposals: with the error if they are still queued, and otherwise as indeterminate.</summary>
    public void Fail(Exception error)
    {
        Batch.Fail();
        Acknowledgements.Clear();
        Pending.Clear(_group.Raft.Status.Leader);
        Forwarder.Clear();
        Queue.Fail(error);
    }

    private Instant TimeoutOf(Instant? arrivedAt) =>
        arrivedAt is { } at ? at + _group.Settings.WriteTimeout : Instant.Never;
}
