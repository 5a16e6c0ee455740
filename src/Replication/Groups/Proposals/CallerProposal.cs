using System.Runtime.InteropServices;
using Replication.Errors;
using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>A proposal whose caller is on this node. A write gets a stamp, and returns to the queue whenever an
/// attempt has an unknown outcome.</summary>
internal abstract class CallerProposal : Proposal
{
    private bool _isWrite;
    private WriteStamp? _stamp;
    private Memory<byte> _blank;
    private ReadOnlyMemory<byte> _owned;
    private long _history;
    private RetryState _retry;

    private bool HasCallersBasis => _stamp is { NeedsDeduplication: true };

    /// <summary>Marks the proposal as a client's write. Call it after setting the payload. If that is pooled,
    /// the proposal releases it when it ends.</summary>
    /// <param name="stamp">Null for a caller that has no other node to try.</param>
    public void BeginWrite(WriteStamp? stamp)
    {
        (_isWrite, _stamp, AwaitsElection, _owned) = (true, stamp, stamp is null, LentPayload);
        if (LentPayload.Length > StampHeader.SingleBytes && LentPayload.Span.StartsWith(StampHeader.Blank))
        {
            _blank = MemoryMarshal.AsMemory(Payload);
            Payload = _blank[StampHeader.SingleBytes..];
        }

        _retry = new(Group.Proposals.Stamper.Timeout);
        if (stamp is { IsResent: true })
        {
            _retry.After(CallKind.RepeatableWrite, AttemptFailure.Unknown, TimeSpan.Zero);
        }
    }

    public sealed override void Deliver(GroupExecutor executor)
    {
        if (HasCallersBasis && Group.Proposals.Stamper.Basis.IsNone)
        {
            // Older members could not read the entry.
            Complete(new() { Outcome = WriteOutcome.Rejected, Reason = WriteStamp.Refused });
            return;
        }

        base.Deliver(executor);
    }

    public sealed override void Stamp()
    {
        if (!_isWrite || !Attempt.IsNone)
        {
            return;
        }

        Attempt = Group.Proposals.Stamper.Stamp(_stamp, out _history);
        if (!_blank.IsEmpty && !Attempt.IsNone)
        {
            StampHeader.Write(_blank.Span, new(in Attempt));
            Entry = _blank;
            _blank = default;
        }
    }

    public sealed override void Complete(in ProposalCompletion completion)
    {
        if (completion.Outcome == WriteOutcome.Rejected)
        {
            Finish(_retry.MayHaveExecuted ? Unknown(completion) : completion);
        }
        else if (completion.Result.Span is [< (byte)CommandResultCode.Repeated, ..]
            || (Attempt.IsNone && completion.Result.Span is not [(byte)CommandResultCode.ResultWithheld]))
        {
            Finish(completion);
        }
        else
        {
            Resolve(completion);
        }
    }

    public sealed override void Refuse(Exception error)
    {
        if (_retry.MayHaveExecuted)
        {
            Finish(Unknown(default));
        }
        else
        {
            Fail(error);
        }
    }

    /// <summary>Gives the caller the outcome of all attempts. It is the group's last call.</summary>
    protected abstract void End(in ProposalCompletion completion);

    /// <summary>Gives the caller an error instead. No attempt has executed.</summary>
    protected abstract void Fail(Exception error);

    /// <summary>Prepares the object for another call.</summary>
    protected void Reset()
    {
        (_isWrite, _stamp, _blank, _retry, AwaitsElection) = (false, null, default, default, false);
        (Attempt, Entry, Payload, Acknowledgement, _owned) = (default, default, default, null, default);
    }

    private static ProposalCompletion Unknown(in ProposalCompletion last) =>
        new() { Outcome = WriteOutcome.Indeterminate, Leader = last.Leader };

    private void Finish(in ProposalCompletion completion)
    {
        PooledBuffer.Release(_owned);
        _owned = default;
        End(completion);
    }

    private void Resolve(in ProposalCompletion completion)
    {
        TimeSpan elapsed = Group.Executor.Turn.Now - ArrivedAt;
        ProposalCompletion final = Unknown(completion) with { Reason = HasCallersBasis ? WriteStamp.Refused : default };
        switch (completion.Result.Span)
        {
            case [(byte)CommandResultCode.Repeated, ..]:
                Finish(CommandResult.OriginalOf(completion));
                break;
            case [(byte)CommandResultCode.StampRefused, ..] when !Attempt.IsResent:
                // The cause may be another write in the same entry. A resent attempt has its own.
                Resend();
                break;
            case [(byte)CommandResultCode.StampRefused, ..] when !_retry.MayHaveExecuted:
                RejectReason reason = HasCallersBasis ? WriteStamp.Refused : RejectReason.NotLeader;
                Finish(final with { Outcome = WriteOutcome.Rejected, Reason = reason });
                break;
            case [_, ..]:
                Finish(final);
                break;
            default:
                if (_retry.After(CallKind.RepeatableWrite, AttemptFailure.Unknown, elapsed) != RetryStep.Retry)
                {
                    Finish(completion);
                    break;
                }

                // Only a caller with a basis could send the write to another node now.
                AwaitsElection = !HasCallersBasis;
                Resend();
                break;
        }
    }

    private void Resend()
    {
        Attempt = Attempt with { IsResent = true, Basis = Attempt.Basis with { History = _history } };
        Entry = default;
        Group.Proposals.Queue.Requeue(this);
    }
}
