using System.IO.Hashing;

namespace Replication.Patterns.Transfer;

/// <summary>What an import knows about a report's key in the target: its state after the revisions handled so far,
/// and the target's later changes.</summary>
internal sealed class TargetKey
{
    private Queue<TargetChange>? _changes;

    /// <summary>Gets or sets how many changes the report has for the key.</summary>
    public int Uses { get; set; }

    public bool Exists { get; private set; }

    /// <summary>Gets the revision of its last change; 0 if it is absent. Valid unless it has a <see cref="Next"/>.
    /// </summary>
    public long ModRevision { get; private set; }

    /// <summary>Gets the lease that it has had since the cut; 0 for none.</summary>
    public long LeaseId { get; private set; }

    /// <summary>Gets or sets whether the target lacks a lost change of the key.</summary>
    public bool IsBlocked { get; set; }

    /// <summary>Gets the target's oldest change that no revision of the report accounts for.</summary>
    public TargetChange? Next => _changes is { Count: > 0 } ? _changes.Peek() : null;

    public void Set(bool exists, long revision, long leaseId) =>
        (Exists, ModRevision, LeaseId) = exists ? (true, revision, leaseId) : (false, 0, 0);

    public void Observe(TargetChange change, bool existedBefore)
    {
        _changes ??= new(1);
        Exists = _changes.Count == 0 ? existedBefore : Exists;

        // The report can account for no more changes than it has, so one further change stands for all the others.
        Uses += change.IsRewrite ? 1 : 0;
        if (_changes.Count <= Uses)
        {
            _changes.Enqueue(change);
        }
    }

    /// <summary>Passes <see cref="Next"/>, which left the item as it was.</summary>
    public void PassRewrite()
    {
        TargetChange change = _changes!.Dequeue();
        Set(exists: true, change.Revision, change.LeaseId == LeaseId ? LeaseId : 0);
    }

    /// <summary>Takes <see cref="Next"/> as the import of a lost change.</summary>
    public void Accept(in LostChange lost)
    {
        TargetChange change = _changes!.Dequeue();
        Set(!change.IsDelete, change.Revision, change.LeaseId == lost.LeaseId ? change.LeaseId : 0);
    }
}

/// <summary>A change of a key in the target after the cut.</summary>
/// <param name="Revision">Its revision.</param>
/// <param name="RevisionSize">How many keys the revision changed; 0 if unknown.</param>
/// <param name="UnixMilliseconds">Its log time; 0 if unknown.</param>
/// <param name="IsDelete">Whether it deleted the key.</param>
/// <param name="LeaseId">The key's lease afterwards.</param>
/// <param name="ValueHash">A hash of the value.</param>
internal readonly record struct TargetChange(
    long Revision, int RevisionSize, long UnixMilliseconds, bool IsDelete, long LeaseId, ulong ValueHash)
{
    /// <summary>Gets whether a migration's pass or the retry of a message made it.</summary>
    public bool IsRewrite { get; init; }

    public static TargetChange Of(KeyValueChange change, int revisionSize) => new(
        change.Revision, revisionSize, change.Timestamp.UnixMilliseconds, change.IsDelete, change.Item.LeaseId,
        XxHash3.HashToUInt64(change.Item.Value.Span));

    public static TargetChange Of(in KeyValueReadResult read) =>
        new(read.ModRevision, 0, 0, IsDelete: false, read.LeaseId, XxHash3.HashToUInt64(read.Value.Span));

    /// <summary>Tells whether an import of a lost change would have made this one.</summary>
    public bool Resembles(in LostChange lost, DateTimeOffset now) => IsDelete
        ? lost.IsDelete || lost.ExpiresAt <= now
        : !lost.IsDelete && (LeaseId == 0) == (lost.LeaseId == 0 && lost.ExpiresAt is null)
            && (LeaseId == lost.LeaseId || UnixMilliseconds <= lost.ExpiresAt?.ToUnixTimeMilliseconds())
            && ValueHash == XxHash3.HashToUInt64(lost.Record.Value.Span);
}
