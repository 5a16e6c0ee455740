using Replication.Groups.Moving;
using Replication.Groups.Repair;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>The face of a group that the production stores are put on: what they await completes within the events of
/// the
/// simulation, on its thread.</summary>
internal sealed class SimulatedGroupClient(GroupReplica replica) : GroupClient
{
    public override string Name => replica.Of.IsScratch ? SimulatedGroup.ScratchStore : replica.Of.Name;

    public override GroupStatus Status => replica.Group.Status;

    public override bool IsWitness => replica.Group.IsWitness;

    public override GroupRepair? Repair => replica.Group.Repair;

    public override ReplicaPresence? Presence => replica.Group.Presence;

    public override Instant Now => replica.Process.Node.Clock.Now(replica.Process.Node.Cluster.Now);

    public override long UtcUnixMilliseconds =>
        replica.Group.Clock.Read(replica.Process.Node.Clock.Utc(replica.Process.Node.Cluster.Now), Now);

    public override Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        SimulatedDelay.StartAsync(replica.Process, delay);

    public override Task WaitAsync(Task signal, TimeSpan timeout, CancellationToken cancellationToken) =>
        replica.Waits.WaitAsync(signal, timeout);

    public override void ThrowIfStopped()
    {
        if ((replica.Process.Fault ?? replica.Group.Slot.Removal) is { } fault)
        {
            throw HostErrors.For(fault);
        }
    }

    public override async ValueTask<TResult> ProposeAsync<TResult>(
        ReadOnlyMemory<byte> payload, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        SimulatedProposal proposal = Create(payload, acknowledgement);
        replica.Process.Home.Post(proposal);
        return reader(await proposal.Task.ConfigureAwait(false));
    }

    public override async ValueTask<TResult> WriteAsync<TResult>(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        // Simulated clients choose among the nodes, as remote ones do. Only stamping ones also act as embedded callers.
        bool isAsGiven = replica.Process.Node.Cluster.Config.HasStampingClients;
        SimulatedProposal proposal = Create(payload, acknowledgement);
        proposal.BeginWrite(isAsGiven ? stamp : WriteStamp.Unstamped);
        replica.Process.Home.Post(proposal);
        return reader(await proposal.Task.ConfigureAwait(false));
    }

    public override async Task WriteFrameAsync(ProposalFrame frame, CancellationToken cancellationToken)
    {
        ThrowIfStopped();
        ulong[] hashes = [.. Enumerable.Range(0, frame.Count).Select(i => StateHash.Of(frame.PayloadOf(i)))];
        Array.ForEach(hashes, replica.Of.Oracle.Proposals.Proposed);
        Task ended = frame.BeginAsync(replica.Group, replica.Process.Ended, cancellationToken);
        replica.Process.Home.Post(frame);
        await ended.ConfigureAwait(false);
        for (int i = 0; i < hashes.Length; i++)
        {
            ProposalCompletion completion = frame.CompletionOf(i);
            bool isWithdrawn = frame.ErrorOf(i) is OperationCanceledException;
            replica.Of.Oracle.Proposals.Ended(hashes[i], isWithdrawn ? WriteOutcome.Rejected : completion.Outcome);
            if (completion.Outcome == WriteOutcome.Committed)
            {
                replica.Of.Oracle.Witnesses.Acknowledged(completion.Id, completion.DataCopies, null);
            }
        }
    }

    public override LogId BeginLeaseRead() => replica.Group.Lease.Begin();

    public override bool EndLeaseRead(Term term)
    {
        SimulatedNode node = replica.Process.Node;
        bool isCovered = replica.Group.Lease.Covers(term, node.Clock.Now(node.Cluster.Now));
        if (isCovered)
        {
            // It began in this very event.
            replica.Of.Oracle.Reads.ServedByLease(node.Number, replica.Group.AppliedId, replica.Of.Oracle.Committed);
        }

        return isCovered;
    }

    public override ValueTask<ReadPosition> ReadIndexAsync(bool mayUseLease, CancellationToken cancellationToken)
    {
        ThrowIfStopped();
        SimulatedRead read = new(replica) { Group = replica.Group, MayUseLease = mayUseLease };
        replica.Process.Home.Post(read);
        return read.Task;
    }

    public override ValueTask<T> QueryAsync<T>(Func<T> query, CancellationToken cancellationToken)
    {
        ThrowIfStopped();
        SimulatedQuery<T> item = new(replica.Group, query);
        replica.Process.Home.Post(item);
        return item.Task;
    }

    private SimulatedProposal Create(ReadOnlyMemory<byte> payload, CopyRule? acknowledgement)
    {
        ThrowIfStopped();
        ulong hash = StateHash.Of(StampHeader.SkipBlank(payload).Span);
        replica.Of.Oracle.Proposals.Proposed(hash);
        CopyRule? rule = acknowledgement ?? replica.Process.Node.Cluster.Config.Acknowledgement;
        return new(replica, hash, rule) { Group = replica.Group, Payload = payload, Acknowledgement = rule };
    }
}
