using System.IO.Hashing;
using System.Text;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>One change of the revision that is being imported, with its key in the target.</summary>
internal sealed class ReplayStep(LostChange change, TargetKey target, ChangeKind kind)
{
    private static readonly ulong ImportedHash = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(InboxMark.Imported));

    public LostChange Change => change;

    public TargetKey Target => target;

    public ChangeKind Kind => kind;

    /// <summary>Gets whether it makes its revision an effect, which a consumer or handler can make again.</summary>
    public bool MarksEffect => kind is ChangeKind.InboxRecord or ChangeKind.Completion;

    /// <summary>Gets its key if that is a message's.</summary>
    public QueueKey? Message { get; } = QueueKeys.Parse(change.Key.Span);

    /// <summary>Gets or sets the value of that message in the target; empty if it is absent.</summary>
    public ReadOnlyMemory<byte> Replaced { get; set; }

    public StepState State { get; set; }

    public long Bytes => (long)change.Key.Length + change.Record.Value.Length;

    /// <summary>Gets whether the key's lease is from before the cut, so that the target has it too.</summary>
    public bool KeepsLease => change.LeaseId != 0 && change.LeaseId == target.LeaseId && target.Exists;

    /// <summary>Gets whether it puts its key on a shared lease that the target lacks.</summary>
    public bool LacksLease => kind != ChangeKind.InboxRecord && change is { LeaseId: not 0, ExpiresAt: null }
        && !KeepsLease;

    /// <summary>Gets its place in a revision that is written in parts. The mark of an effect keeps its handler out,
    /// deletes free the values of unique indexes, and events and messages follow their writes.</summary>
    public int Rank => MarksEffect ? 0 : change.IsDelete ? 1 : kind is ChangeKind.Event or ChangeKind.Message ? 3 : 2;

    public bool Puts(DateTimeOffset now) => !change.IsDelete && (KeepsLease || !(change.ExpiresAt <= now));

    /// <summary>Tells whether an import of it would have made the target's next change.</summary>
    public bool IsInTarget(DateTimeOffset now) => target.Next is { } next
        && (kind == ChangeKind.InboxRecord ? next.ValueHash == ImportedHash : next.Resembles(change, now));

    public bool HasEffect(DateTimeOffset now) => IsInTarget(now) || target.Exists || Puts(now);

    /// <summary>Passes the target's rewrites of the key by a migration or a retry, which conflict with nothing.
    /// </summary>
    public void PassRewrites(DateTimeOffset now)
    {
        while (target.Next is { IsRewrite: true } && !(kind == ChangeKind.Optional && IsInTarget(now)))
        {
            target.PassRewrite();
        }
    }

    public void MarkWritten(long revision, DateTimeOffset now)
    {
        State = HasEffect(now) ? StepState.Written : StepState.Dropped;
        target.Set(Puts(now), revision, KeepsLease ? change.LeaseId : 0);
    }

    /// <summary>Takes the target's next change for this one.</summary>
    public void Accept(StepState state)
    {
        target.Accept(change);
        State = state;
    }
}

/// <summary>What has become of a <see cref="ReplayStep"/>.</summary>
internal enum StepState
{
    /// <summary>The target lacks it.</summary>
    Pending,

    /// <summary>This run has written it, or would if it were no dry run.</summary>
    Written,

    /// <summary>An earlier run has written it.</summary>
    Found,

    /// <summary>It is not needed.</summary>
    Dropped,
}

/// <summary>Why a revision, or a part of it, was not written.</summary>
internal sealed record Refusal(SkipReason Reason, ReadOnlyMemory<byte> Key = default, string? IndexName = null);
