using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Reads;

/// <summary>What any thread must know to read by this node's lease: written by the group's owner, read without
/// waiting for it.</summary>
/// <remarks>
/// A read begins, looks at what is published, and ends; it counts if the same lease covers both. So no pause between,
/// however long, returns an old state. Thesis §6.4.1.
/// </remarks>
internal sealed class LeaseBoard
{
    private long _term;
    private long _until;
    private long _commit;
    private long _applied;

    /// <summary>Takes over what the core knows, before its messages leave: nobody may hear of a commit, or be asked to
    /// lead, and then be contradicted from here.</summary>
    /// <param name="status">The core after a step.</param>
    public void Stepped(in RaftStatus status)
    {
        if (status.LeaseUntil == default)
        {
            if (_term != 0)
            {
                Interlocked.Exchange(ref _term, 0);
            }

            return;
        }

        Volatile.Write(ref _commit, status.CommitIndex.Value);
        Volatile.Write(ref _until, status.LeaseUntil.Nanoseconds);
        Interlocked.Exchange(ref _term, status.CurrentTerm.Value);
    }

    /// <summary>Notes what readers can see.</summary>
    /// <param name="index">The last entry whose effect is published.</param>
    public void Published(LogIndex index) => Volatile.Write(ref _applied, index.Value);

    /// <summary>Begins a read.</summary>
    /// <returns>The last published entry, which is of the lease's own term; zero if there is no lease, or if not all
    /// that is committed is published.</returns>
    public LogId Begin()
    {
        long term = Volatile.Read(ref _term);
        long commit = Volatile.Read(ref _commit);
        long applied = Volatile.Read(ref _applied);
        return term != 0 && commit <= applied ? new LogId(new Term(term), new LogIndex(applied)) : LogId.Zero;
    }

    /// <summary>Gets whether a read that is done was covered all the time.</summary>
    /// <param name="term">The term of what <see cref="Begin"/> returned.</param>
    /// <param name="now">A moment after the read.</param>
    public bool Covers(Term term, Instant now)
    {
        bool isInTime = now.Nanoseconds < Volatile.Read(ref _until);
        return isInTime && Volatile.Read(ref _term) == term.Value;
    }
}
