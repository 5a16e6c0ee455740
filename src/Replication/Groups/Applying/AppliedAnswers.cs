using System.Runtime.InteropServices;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Groups.Applying;

/// <summary>The results of applied entries, until readers can see those entries.</summary>
internal sealed class AppliedAnswers
{
    private readonly List<Answer> _answers = [];

    /// <summary>Keeps the result for the proposal at an entry's index.</summary>
    /// <remarks>A proposal whose entry was overwritten here did enter a log, so it is not Rejected.</remarks>
    public void Add(Proposal proposal, bool isSame, in LogEntry entry, ReadOnlyMemory<byte> result) =>
        _answers.AddSlot() = isSame
            ? new Answer(proposal, WriteOutcome.Committed, entry.Id, entry.Timestamp, result)
            : new Answer { Proposal = proposal, Outcome = WriteOutcome.Indeterminate };

    /// <summary>Answers the proposers of what was applied, which readers can already see.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="metrics">Where durations go.</param>
    /// <param name="acknowledgements">Where answers go.</param>
    public void Publish(Instant now, ReplicationMetrics metrics, Acknowledgements acknowledgements)
    {
        bool isMeasured = metrics.IsCommitDurationEnabled;
        foreach (ref readonly Answer answer in CollectionsMarshal.AsSpan(_answers))
        {
            if (isMeasured)
            {
                answer.Proposal.MeasureCommit(now, answer.Id, metrics);
            }

            acknowledgements.Give(answer.Proposal, new ProposalCompletion
            {
                Outcome = answer.Outcome,
                Id = answer.Id,
                Timestamp = answer.Timestamp,
                DataCopies = acknowledgements.DataCopies(answer.Id),
                Result = answer.Result,
            });
        }

        _answers.Clear();
    }

    /// <summary>Ends the answers that were not published, as Indeterminate.</summary>
    public void Abandon()
    {
        foreach (Answer answer in _answers)
        {
            answer.Proposal.Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate, Id = answer.Id });
        }

        _answers.Clear();
    }

    public void TrimExcess() => _answers.TrimExcess();

    private readonly record struct Answer(
        Proposal Proposal, WriteOutcome Outcome, LogId Id, HybridTimestamp Timestamp, ReadOnlyMemory<byte> Result);
}
