using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Carries out the <see cref="GroupRules"/> for the groups that this node leads. One loop runs the rounds.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class GroupFollower(StandbyContext context, PeerContact contact)
{
    // Thousands of groups at once would queue their work ahead of the heartbeats, which then time out.
    private const int MaxParallel = 128;

    // A group that has no leader when the record changes gets one soon.
    private static readonly TimeSpan FastFor = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Fast = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<string, bool> _busy = new(1, 0, StringComparer.Ordinal);
    private readonly SemaphoreSlim _turns = new(MaxParallel);
    private (long Version, Instant At) _changed;
    private (long Terms, Instant Since)? _leased;

    public Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken stop)
    {
        if (record.Pair == 0)
        {
            return Task.FromResult(StandbyContext.Idle);
        }

        Instant now = context.Now;
        _changed = _changed.Version == record.Version ? _changed : (record.Version, now);
        _leased = !context.Environment.Cluster.HasLease(record.Terms.Number, now) ? null
            : _leased?.Terms == record.Terms.Number ? _leased
            : (record.Terms.Number, now);
        long leasedTerms = now - _leased?.Since >= StandbyContext.Interval ? record.Terms.Number : -1;
        foreach (LinkedGroup group in context.Node.Groups)
        {
            // Each group proceeds alone, so that one without a quorum delays no other.
            string name = group.Replica.Group.Name;
            if (group.Replica.IsLeader && !_busy.ContainsKey(name) && IsDue(group, record, leasedTerms)
                && _busy.TryAdd(name, true))
            {
                _ = context.Environment.Spawn(() => FollowAsync(group, leasedTerms, stop));
            }
        }

        return Task.FromResult(
            now - _changed.At < FastFor ? context.Paced(Fast) : record.IsPaired ? StandbyContext.Interval : FastFor);
    }

    private static bool IsEmpty(LinkedReplica replica) => replica.Read((state, _) => replica.Data.IsEmpty(state));

    private bool IsDue(LinkedGroup group, StandbyRecord record, long leasedTerms)
    {
        try
        {
            return Decide(group, group.Replica.Head, record, leasedTerms) is not null;
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            // The replica is moving, damaged or deleted.
            return false;
        }
    }

    private GroupStep? Decide(LinkedGroup group, GroupHead? head, StandbyRecord record, long leasedTerms)
    {
        if (head is null)
        {
            return null;
        }

        // A report from another epoch says nothing about the roles now.
        ClusterFacts? peer = contact.View is { } view && view.Record.Epoch == record.Epoch
            && view.Record.IsSource != record.IsSource
                ? view.Facts
                : null;
        return GroupRules.Decide(record, new(group.Replica.Group.Name, head, () => IsEmpty(group.Replica), peer)
        {
            HasLease = leasedTerms == record.Terms.Number,
            IsUnregistered = record.IsFollower && peer?.Find(group.Replica.Group.Name) is { } source
                && !source.Peers.Contains(context.ClusterId),
        });
    }

    private async Task FollowAsync(LinkedGroup group, long leasedTerms, CancellationToken stop)
    {
        LinkedReplica replica = group.Replica;
        await _turns.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            for (GroupStep? step = null; step?.Action != GroupAction.Register && replica.IsLeader;)
            {
                GroupHead? head = replica.Head;
                StandbyRecord record = await context.ReadAsync(stop).ConfigureAwait(false);

                // A copy that was set aside before a promotion may still have its name on this node.
                if (context.Node.Kept.Find(replica.Group.Name) != group
                    || (step = Decide(group, head, record, leasedTerms)) is null
                    || !await ActAsync(group, head!, step, record, stop).ConfigureAwait(false)
                    || Decide(group, replica.Head, record, leasedTerms) is null)
                {
                    break;
                }
            }
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            // The next round tries again. The status shows a refusal by the other cluster.
            if (error is LinkException { Error: not LinkError.Unavailable } && replica.State.ManagedLink is { } link)
            {
                group.Contacts.Errors.Set(link, LinkJob.Copy, error.Message);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
        finally
        {
            _busy.TryRemove(replica.Group.Name, out _);
            _turns.Release();
        }
    }

    private async Task<bool> ActAsync(
        LinkedGroup group, GroupHead head, GroupStep step, StandbyRecord record, CancellationToken stop)
    {
        (LinkedReplica replica, Link? link) = (group.Replica, head.Geo.ManagedLink);
        switch (step.Action)
        {
            case GroupAction.Promote:
                return await PromoteAsync(group, head.Geo, step.State, record, stop).ConfigureAwait(false);
            case GroupAction.Report:
                await DivergenceWriter.SaveAsync(replica, head, link!, step.Cut).ConfigureAwait(false);
                await replica.CatchUpAsync(stop).ConfigureAwait(false);
                return true;
            case GroupAction.Register:
                return await RegisterAsync(group, step.State, stop).ConfigureAwait(false);
            case GroupAction.Unlink:
                await replica.Data.HoldAsync(link!.Id, null, stop).ConfigureAwait(false);
                break;
            case GroupAction.Detach when record.IsFollower:
                await group.Contacts.UnregisterAsync(link!, stop).ConfigureAwait(false);
                break;
        }

        LinkStep kind = step.Action switch
        {
            GroupAction.Attach => LinkStep.Attach,
            GroupAction.Detach => LinkStep.Promote,
            _ => LinkStep.SetState,
        };
        long random = kind == LinkStep.Promote ? replica.NextRandom() : 0;
        bool isSet = await replica.TrySetAsync(step.State, stop, kind, random).ConfigureAwait(false);

        // The first copy or a failback need not wait for the next heartbeat.
        if (isSet && !record.IsSource && replica.State.ManagedLink is { } next && contact.View is { } view
            && view.Facts.Find(replica.Group.Name) is { State.Role: GeoRole.Primary } source
            && source.LinkId == next.Id)
        {
            await group.HeardAsync(next, source.State with { IsCurrent = false }, view.SentAt).ConfigureAwait(false);
        }

        return isSet;
    }

    private static async Task<bool> PromoteAsync(
        LinkedGroup group, GeoState before, GeoState next, StandbyRecord record, CancellationToken stop)
    {
        (LinkedReplica replica, Link link) = (group.Replica, before.ManagedLink!);
        replica.RequireUnusedEpoch();
        bool isSwitchover = record.Promotion is { Attempt: > 0 } && before.Role == GeoRole.Standby;
        bool keepsLeases = isSwitchover && NameSets.Of(record.Promotion!.Leased).Contains(replica.Group.Name)
            && await LeaseHandover.TryCopyAsync(replica, group.Contacts, before, link, stop).ConfigureAwait(false);
        bool isSet = await replica
            .TrySetAsync(next, stop, LinkStep.Promote, replica.NextRandom(), keepsLeases, isSwitchover)
            .ConfigureAwait(false);
        if (isSet && !isSwitchover)
        {
            await RoleChanges.HoldCutAsync(replica, link, stop).ConfigureAwait(false);
        }

        return isSet;
    }

    // To the primary, a follower's link is an ordinary one.
    private static async Task<bool> RegisterAsync(LinkedGroup group, GeoState state, CancellationToken stop)
    {
        Link link = state.ManagedLink!;
        LinkMessage request = new(LinkCall.Register, link.Name) { End = link.Reversed() with { IsManaged = false } };
        LinkMessage reply =
            await group.Contacts.CallAsync(link.Peer, group.Replica.Group.Name, request, stop).ConfigureAwait(false);
        return await group.Replica.TrySetAsync(state.With(link with { Id = reply.LinkId }), stop).ConfigureAwait(false);
    }
}
