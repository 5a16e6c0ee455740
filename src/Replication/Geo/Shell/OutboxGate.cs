using Replication.Geo.State;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>A write that a log's record is an event of.</summary>
/// <param name="Store">The store, or its partition.</param>
/// <param name="Revision">The revision of the write, in the history that the store had then.</param>
/// <param name="Position">The record's position.</param>
internal readonly record struct OutboxWrite(string Store, long Revision, long Position);

/// <summary>Holds back a standby cluster's copy of a log until the cluster has the writes of its outbox events, so that
/// no failover keeps an event without its write. The copy loop of one group uses it.</summary>
internal sealed class OutboxGate(LinkedReplica replica, LinkContacts contacts)
{
    private const int MaxStores = 4096;

    // A store and its log usually arrive within milliseconds of each other.
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan MaxPause = TimeSpan.FromMilliseconds(200);

    // A store's revision can go back, if it is recreated and its copy replaced.
    private static readonly TimeSpan RevisionLifetime = TimeSpan.FromSeconds(1);

    // Within this time of contact, the cluster learns of a store that the primary has just created.
    private static readonly TimeSpan NewsTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReportAfter = TimeSpan.FromSeconds(5);

    private readonly Dictionary<string, Known> _stores = new(StringComparer.Ordinal);
    private (long Version, long HistoryId) _source;
    private long _sourceEnd;

    /// <summary>Notes where the source is at the start of a round.</summary>
    public void Begin(LinkPosition source)
    {
        if (_source != (replica.State.Version, source.Point.HistoryId) || source.Revision < _sourceEnd)
        {
            _stores.Clear();
        }

        (_source, _sourceEnd) = ((replica.State.Version, source.Point.HistoryId), source.Revision);
    }

    /// <summary>Waits for a moment until a batch or a page may be applied.</summary>
    /// <returns>Null if it may; otherwise what to pass to <see cref="WaitAsync"/>.</returns>
    public async ValueTask<Arrival?> TryPassAsync(Link link, ReadOnlyMemory<byte> payload, CancellationToken token)
    {
        if (!link.IsManaged || replica.Data.FindOutboxWrites(payload) is not { Count: > 0 } writes
            || (replica.Head is { HasData: false } && replica.Environment.Cluster.Role is { Role: GeoRole.Primary }))
        {
            // A log that is filled after a failover takes what the former primary has.
            return null;
        }

        Arrival batch = new(link, writes, replica.Group.Now);
        return await WaitAsync(batch, () => replica.Group.Now - batch.At < Moment, token).ConfigureAwait(false)
            ? null
            : batch;
    }

    /// <summary>Waits while a condition holds, and tells whether the batch may be applied.</summary>
    public async Task<bool> WaitAsync(Arrival batch, Func<bool> goesOn, CancellationToken token)
    {
        try
        {
            while (batch.Writes is [.., var write])
            {
                if (await HasAsync(write, batch, token).ConfigureAwait(false))
                {
                    batch.Writes.RemoveAt(batch.Writes.Count - 1);
                    continue;
                }

                TimeSpan waited = replica.Group.Now - batch.At;
                if (!goesOn())
                {
                    return false;
                }

                if (waited > ReportAfter)
                {
                    contacts.Errors.Set(batch.Link, LinkJob.Copy, Explain(write));
                }

                long pause = Math.Clamp(waited.Ticks / 4, MinPause.Ticks, MaxPause.Ticks);
                await replica.Group.DelayAsync(new(pause), token).ConfigureAwait(false);
                token.ThrowIfCancellationRequested();
                replica.Group.ThrowIfStopped();
            }

            return true;
        }
        finally
        {
            if (replica.Group.Now - batch.At > ReportAfter)
            {
                contacts.Errors.Clear(batch.Link, LinkJob.Copy);
            }
        }
    }

    private static string Explain(OutboxWrite write) =>
        $"Its next outbox events wait until the standby has revision {write.Revision} of '{write.Store}'. Get that "
        + "store copied, or exclude it.";

    private async ValueTask<bool> HasAsync(OutboxWrite write, Arrival batch, CancellationToken token)
    {
        (LinkEnvironment cluster, string name) = (replica.Environment, PartitionName.StoreOf(write.Store));
        Known known = _stores.GetValueOrDefault(write.Store);
        Instant now = replica.Group.Now;
        if (cluster.Cluster.Role?.Excluded.Contains(name) == true || write.Position <= known.Through
            || (write.Revision <= known.Revision && now - known.At < RevisionLifetime))
        {
            return true;
        }

        bool mayCopy = cluster.MayCopyStore(write.Store);
        GeoStatus? copy = mayCopy ? await cluster.FindCopyAsync(write.Store, token).ConfigureAwait(false) : null;
        if (copy?.Links.FirstOrDefault(link => link.Peer.ClusterId == batch.Link.Peer.ClusterId) is not { } source)
        {
            // A store has no leader, or is about to be linked. One that has other data here needs an operator.
            bool isExpected = mayCopy && (copy is null
                || (copy.Revision == 0 && cluster.Cluster.Role?.Awaited.Contains(name) == true));
            bool hasNoCopy = !isExpected
                && (known.HasNoCopy || contacts.Peers.LastReplyOf(batch.Link)?.SentAt - batch.At >= NewsTime);
            Note(write.Store, known with { HasNoCopy = hasNoCopy });
            return hasNoCopy;
        }

        if (copy is not { Role: GeoRole.Standby, IsSeeding: false })
        {
            // A fenced copy has stopped. A promoted one will never get the write.
            return copy is { Role: GeoRole.Fenced, IsSeeding: false };
        }

        // A revision of another history may never be reached, but then the copy has all that the source had.
        bool isCurrent = source.Rpo <= (now - batch.At) * (1 - cluster.ClockDrift);
        long through = isCurrent ? Math.Max(_sourceEnd, write.Position) : known.Through;
        Note(write.Store, new(copy.Revision, now, through));
        return isCurrent || write.Revision <= copy.Revision;
    }

    private void Note(string store, Known known)
    {
        if (_stores.Count >= MaxStores)
        {
            _stores.Clear();
        }

        _stores[store] = known;
    }

    /// <summary>A batch, with the writes that it still waits for.</summary>
    internal sealed record Arrival(Link Link, List<OutboxWrite> Writes, Instant At);

    /// <summary>A copy's revision at a moment, and the position of the log through which it has every write.</summary>
    private readonly record struct Known(long Revision, Instant At, long Through)
    {
        public bool HasNoCopy { get; init; }
    }
}
