using System.Runtime.InteropServices;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>Has neighbours among a leader's proposals share entries: every node pays for each entry, however small.
/// One for all groups of an executor.</summary>
internal sealed class ProposalMerger
{
    // All of an entry run out of time with its first: none loses more than this share of its own.
    private const int TimeoutShare = 100;

    private readonly List<ReadOnlyMemory<byte>> _payloads = [];
    private readonly List<Proposal> _entries = [];

    /// <summary>Replaces proposals that are taken by one for each entry, in their order; if it throws, they are
    /// as before, for the executor that fails to end them.</summary>
    public void Merge(List<Proposal> proposals, ICommandMerger commands, GroupSettings settings)
    {
        ReadOnlySpan<Proposal> rest = CollectionsMarshal.AsSpan(proposals);
        while (!rest.IsEmpty)
        {
            CollectAlike(rest, settings.WriteTimeout / TimeoutShare);
            ReadOnlySpan<ReadOnlyMemory<byte>> payloads = CollectionsMarshal.AsSpan(_payloads);
            while (!payloads.IsEmpty)
            {
                int count = commands.CountMergeable(payloads, settings.MergedBytesMax);
                if (!rest[0].Attempt.IsNone)
                {
                    // The stamps add at most half of the size limit.
                    count = Math.Min(count, Math.Clamp(settings.MergedBytesMax / 2 / StampRun.Bytes, 1, byte.MaxValue));
                }

                _entries.Add(
                    count == 1 ? rest[0] : new MergedProposal([.. rest[..count]], payloads[..count], commands));
                payloads = payloads[count..];
                rest = rest[count..];
            }

            _payloads.Clear();
        }

        proposals.Clear();
        proposals.AddRange(_entries);
        _entries.Clear();
    }

    // The first, and those behind it that are due at about its time; one with a rule of its own stays alone.
    private void CollectAlike(ReadOnlySpan<Proposal> proposals, TimeSpan apartMax)
    {
        Proposal last = proposals[0];
        Instant latest = last.ArrivedAt + apartMax;
        _payloads.Add(last.LentPayload);
        foreach (Proposal next in proposals[1..])
        {
            if (last.Acknowledgement is not null || next.Acknowledgement is not null
                || next.ArrivedAt < last.ArrivedAt || next.ArrivedAt > latest || !next.Attempt.MergesWith(last.Attempt))
            {
                return;
            }

            _payloads.Add(next.LentPayload);
            last = next;
        }
    }
}
