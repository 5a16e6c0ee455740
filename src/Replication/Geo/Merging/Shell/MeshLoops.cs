using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Merging.Shell;

/// <summary>The background work of an active-active link on one node: a loop for each peer, and one for garbage.
/// </summary>
internal sealed class MeshLoops(LinkedReplica replica, LinkContacts contacts)
{
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan CollectInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Rarely = TimeSpan.FromMinutes(1);

    private volatile MeshPuller[] _pullers = [];
    private Instant _warnAt;

    public GeoStatus AddTo(GeoStatus status) =>
        replica.Head is not { Geo.Mesh: { } mesh, Progress.Merge: { } progress } ? status : status with
        {
            Links = Array.ConvertAll(progress.Peers, peer => PullerOf(peer.Member).StatusOf(mesh, peer)),
            ActiveActive = new(mesh.Name, mesh.Rules, progress.Conflicts, progress.Tombstones),
        };

    /// <summary>Works until the state changes, and returns how long to wait if it has not.</summary>
    public async Task<TimeSpan> RunAsync(GeoState state, CancellationToken stop)
    {
        _pullers = Array.ConvertAll(state.Mesh?.Peers ?? [], peer => PullerOf(peer.Id));
        await Task.WhenAll(
            _pullers.Select(puller => RepeatAsync(state, puller.RunRoundAsync, error => puller.Error = error, stop))
                .Append(RepeatAsync(state, CollectAsLeaderAsync, _ => { }, stop))).ConfigureAwait(false);
        return Rarely;
    }

    /// <summary>Deletes the tombstones that are no longer needed, or the rows of a deleted link.</summary>
    public async Task CollectAsync(CancellationToken cancellationToken)
    {
        // What becomes garbage meanwhile waits, so that steady deletes cost few entries.
        long now = Math.Max(replica.Group.UtcUnixMilliseconds, replica.LogTime.UnixMilliseconds);
        for (bool tookEffect = true; tookEffect && HasGarbage(now);)
        {
            tookEffect = replica.TookEffect(
                await replica.ProposeAsync(new(LinkStep.Collect, replica.State.Version)).ConfigureAwait(false));
            await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private bool HasGarbage(long now) => replica.Read((state, head) => TombstoneRules.Garbage(state, head, now).Any());

    private async Task<TimeSpan> CollectAsLeaderAsync(CancellationToken stop)
    {
        if (replica.IsLeader)
        {
            await CollectAsync(stop).ConfigureAwait(false);
        }

        return CollectInterval;
    }

    private MeshPuller PullerOf(long member) =>
        Array.Find(_pullers, puller => puller.Member == member) ?? new(replica, contacts, member);

    private async Task RepeatAsync(
        GeoState state, Func<CancellationToken, Task<TimeSpan>> round, Action<string?> report, CancellationToken stop)
    {
        for (Task changed = replica.StateChanged.Next();
            replica.State.Version == state.Version && (state.Mesh is not null || HasGarbage(now: 0));
            changed = replica.StateChanged.Next())
        {
            TimeSpan delay = Retry;
            try
            {
                delay = await round(stop).ConfigureAwait(false);
                report(null);
            }
            catch (Exception error) when (!stop.IsCancellationRequested)
            {
                // A link resumes after any failure, and its status shows the last one.
                replica.Group.ThrowIfStopped();
                report(error.Message);
                if (replica.Group.Now >= _warnAt)
                {
                    _warnAt = replica.Group.Now + Rarely;
                    replica.Environment.Logger.LinkFails(replica.Group.Name, error.Message);
                }
            }

            Instant next = replica.Group.Now + delay;
            while (!changed.IsCompleted && next - replica.Group.Now is { Ticks: > 0 } left)
            {
                await replica.Group.WaitAsync(changed, left, stop).ConfigureAwait(false);
            }

            replica.Group.ThrowIfStopped();
        }
    }
}
