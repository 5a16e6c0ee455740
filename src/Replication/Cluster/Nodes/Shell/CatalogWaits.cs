using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Runtime;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Lets a call wait until the controller has brought the catalog's members up to date. Each wait gives up
/// after the write timeout, and the controller continues. Thread-safe.</summary>
internal sealed class CatalogWaits(CatalogContext host, PlacementLoop loop)
{
    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Gets whether the catalog has the members of the node list, as far as this node can tell.</summary>
    public bool HasFollowed => loop.CatalogStatus is not { Raft.Membership: var members } status
        || members.Find(host.Self) is null
        || (MembershipDriver.IsCommitted(status)
            && members.Members.SequenceEqual(loop.Agent.Plan().CatalogMembers(members)));

    private PlacementState State => loop.Agent.State;

    private TimeSpan Timeout => host.Definition.Options.WriteTimeout;

    /// <summary>Waits before a direct change until the record knows of the controller's last one, so that taking it
    /// back shows as a change.</summary>
    public Task AwaitReportAsync(HostedGroup group, CancellationToken token) =>
        UntilAsync(() => State.Roster.Find(group.Id)?.Next is null, Timeout, token);

    /// <summary>Waits after a direct change, because the catalog may still need the votes of the removed nodes.
    /// </summary>
    /// <param name="groups">The groups that were changed.</param>
    /// <param name="before">The roster before the change.</param>
    /// <param name="token">Stops the wait.</param>
    public async Task SettleAsync(HostedGroup[] groups, Roster before, CancellationToken token)
    {
        long ledAt = host.Time.GetTimestamp();
        await UntilAsync(() => IsRecorded() || IsLeaderless(), Timeout, token).ConfigureAwait(false);

        bool IsRecorded() => State.Roster is var roster
            && groups.All(group => roster.Find(group.Id)?.Members.Members
                .SequenceEqual(CatalogContext.MembersOf(group).Members) != false)
            && (roster.Generation == before.Generation || (HasFollowed
                && roster.NodesIn(NodeState.Leaving).All(node => before.Find(node.Id)?.State == NodeState.Leaving)));

        bool IsLeaderless()
        {
            ledAt = loop.CatalogStatus is { Raft.Leader.IsNone: false } ? host.Time.GetTimestamp() : ledAt;
            return host.Time.GetElapsedTime(ledAt) > 4 * host.Definition.Options.ElectionTimeoutMax;
        }
    }

    /// <summary>Returns whether a condition came to hold within a time.</summary>
    public async Task<bool> UntilAsync(Func<bool> isDone, TimeSpan limit, CancellationToken token)
    {
        for (long start = host.Time.GetTimestamp(); !isDone();)
        {
            if (host.Time.GetElapsedTime(start) >= limit)
            {
                return false;
            }

            host.Changes.ThrowIfStopped();
            await Task.Delay(Pause, host.Time, token).ConfigureAwait(false);
        }

        return true;
    }
}
