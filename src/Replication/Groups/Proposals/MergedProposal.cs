using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>Proposals that share an entry, and so their outcome.</summary>
internal sealed class MergedProposal : Proposal
{
    private readonly Proposal[] _parts;
    private readonly ICommandMerger _merger;

    /// <summary>Stands for proposals that are taken, of which none arrived before the first.</summary>
    public MergedProposal(Proposal[] parts, ReadOnlySpan<ReadOnlyMemory<byte>> payloads, ICommandMerger merger)
    {
        (_parts, _merger) = (parts, merger);
        Group = parts[0].Group;
        ArrivedAt = parts[0].ArrivedAt;
        Payload = merger.Merge(payloads);
    }

    public override int Callers => _parts.Length;

    public override bool TryTake() => true;

    public override void Complete(in ProposalCompletion completion)
    {
        for (int i = 0; i < _parts.Length; i++)
        {
            _parts[i].Complete(completion with { Result = _merger.ResultOfEach(completion.Result, i) });
        }
    }

    public override void Expire(LogId id)
    {
        foreach (Proposal part in _parts)
        {
            part.Expire(id);
        }
    }

    public override void MeasureCommit(Instant now, LogId entry, ReplicationMetrics metrics)
    {
        foreach (Proposal part in _parts)
        {
            part.MeasureCommit(now, entry, metrics);
        }
    }
}
