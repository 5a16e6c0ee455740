using System.Collections.Immutable;
using Replication.Raft.Roles;

namespace Replication.Groups.Reads;

/// <summary>Decides when a follower asks for <see cref="CommitNotices"/>: while watchers or readers wait on it.
/// </summary>
/// <remarks>Notices cost a message per commit. Other followers learn of a commit with the next entries, or after a
/// tenth of the heartbeat interval.</remarks>
internal sealed class CommitWaiters
{
    // Leaves room for lost requests, and for several commits per message.
    private const int AppendsPerRequest = CommitNotices.PerRequest / 8;

    private ImmutableArray<Func<bool>> _sources = [];
    private Term _requestedIn;
    private int _appendsLeft;

    /// <summary>Adds a test for waiters. It runs on the executor and must not block. Thread-safe.</summary>
    public void Add(Func<bool> hasWaiters) => ImmutableInterlocked.Update(ref _sources, all => all.Add(hasWaiters));

    /// <summary>Counts a message with entries, and returns whether the caller must send a request.</summary>
    public bool TryBeginRequest(Term term)
    {
        _appendsLeft = term == _requestedIn ? Math.Max(0, _appendsLeft - 1) : 0;
        if (_appendsLeft > 0 || !_sources.Any(static hasWaiters => hasWaiters()))
        {
            return false;
        }

        (_requestedIn, _appendsLeft) = (term, AppendsPerRequest);
        return true;
    }
}
