using Replication.Diagnostics;
using Replication.Raft.Primitives;
using Replication.Sessions;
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
        if (parts[0].Attempt.IsNone)
        {
            Payload = merger.Merge(payloads);
            return;
        }

        Span<WriteAttempt> attempts = stackalloc WriteAttempt[parts.Length];
        for (int i = 0; i < parts.Length; i++)
        {
            attempts[i] = parts[i].Attempt;
        }

        Span<byte> stamps = stackalloc byte[StampHeader.MaxBytesFor(parts.Length)];
        int length = StampHeader.Write(stamps, attempts);
        Entry = merger.Merge(payloads, stamps[..length]);
        Payload = Entry[length..];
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
