using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>The promises of a standby's leader not to take over for one lease. Thread-safe.</summary>
internal sealed class Promises(StandbyContext context)
{
    private readonly Lock _gate = new();
    private Term _term;
    private Instant _last;

    /// <summary>Gets when the last promise ends, at the latest. A new leader assumes one from now.</summary>
    public Instant EndOf(TimeSpan lease) => EndOf(Note(isPromise: false).At, lease);

    /// <summary>Promises, if this node's quorum confirms that it leads and that the record allows it.</summary>
    public async Task<bool> TryGiveAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (!StandbyRules.MayPromise(context.Record, request))
        {
            return false;
        }

        // The note comes first, so a claim that commits after the confirmation finds it.
        return await LeadsAsync(Note(isPromise: true).Term, cancellationToken).ConfigureAwait(false)
            && StandbyRules.MayPromise(await context.ReadAsync(cancellationToken).ConfigureAwait(false), request);
    }

    /// <summary>Tells whether all promises have ended. The caller must have seen its claim committed.</summary>
    public async Task<bool> HaveEndedAsync(TimeSpan lease, CancellationToken cancellationToken)
    {
        (Term term, Instant last) = Note(isPromise: false);
        return context.Now >= EndOf(last, lease) && await LeadsAsync(term, cancellationToken).ConfigureAwait(false);
    }

    // The primary allows for its own slow clock, and this node for a fast one.
    private Instant EndOf(Instant promisedAt, TimeSpan lease) =>
        promisedAt + (lease * (1 + context.Environment.ClockDrift));

    private (Term Term, Instant At) Note(bool isPromise)
    {
        lock (_gate)
        {
            Term term = context.Node.Catalog.Status.Raft is { Role: RaftRole.Leader } raft ? raft.CurrentTerm : default;
            if (isPromise || term != _term || term == default)
            {
                (_term, _last) = (term, context.Now);
            }

            return (_term, _last);
        }
    }

    private async Task<bool> LeadsAsync(Term term, CancellationToken cancellationToken)
    {
        ReadPosition read = await context.Node.Catalog.ReadIndexForManyAsync(mayUseLease: false, cancellationToken)
            .ConfigureAwait(false);
        return read.Term == term && read.Leader == context.Node.Id;
    }
}
