using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Healing;
using Replication.Placement;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Hosting;

/// <summary>Runs a host's <see cref="Healer"/>: collects what arrives on transport threads, and steps it on a timer.
/// </summary>
internal sealed class HostHealing(
    HostParts parts, ConcurrentDictionary<GroupId, GroupPlace> places, ExecutorLoop[] executors)
    : IHealingNode, IAsyncDisposable
{
    private static readonly TimeSpan DelayMin = TimeSpan.FromMilliseconds(1);
    private readonly ConcurrentDictionary<NodeId, bool> _heard = [];
    private readonly ConcurrentDictionary<NodeId, HealthReport> _reports = [];
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    public NodeId Id => parts.NodeId;

    // The catalog's group copies the members of the unplaced groups, and would undo a change made to it alone.
    public IEnumerable<GroupId> Groups => parts.Catalog.Replicated is { } catalog
        && places.Any(place => place.Key != catalog.Id && parts.Catalog.Find(place.Key) is not { IsPlaced: true })
            ? places.Keys.Where(group => group != catalog.Id)
            : places.Keys;

    public ITransport Transport => parts.Transport;

    public bool IsDiskFull => executors.Any(loop => loop.Executor.Turn.IsDiskFull);

    /// <summary>Gets or sets the node's placement agent, which is created after the runtime.</summary>
    public PlacementAgent? Placement { get; set; }

    /// <summary>Starts the loop. An error in it is a broken invariant, and faults the host.</summary>
    public void Start(MonotonicClock clock, ILogger logger, HostRuntime runtime)
    {
        ReplicaHostOptions options = parts.Options;
        HealingSettings settings = new(
            options.SelfHealing == SelfHealingMode.DryRun, options.ElectionTimeoutMax, options.ReplaceVoterAfter,
            options.MoveLeaderAfter);
        logger.HealingStarted(
            settings.IsDryRun ? "in a dry run" : "on", settings.ReplaceVoterAfter, settings.MoveLeaderAfter);
        _running = RunAsync(new Healer(this, settings, logger), clock, runtime);
    }

    /// <summary>Sees every peer message; callable from any thread.</summary>
    public void Received(NodeId from, PeerMessage message)
    {
        if (message is HealthReport report)
        {
            _reports[from] = report;
        }

        // The lookup takes no lock, and nearly always finds the peer.
        if (!_heard.ContainsKey(from))
        {
            _heard[from] = true;
        }
    }

    public FlushSummary ReadFlushes(Instant now) => executors[0].Executor.Turn.Disk.Flushes.Read(now);

    public GroupStatus? StatusOf(GroupId group) => places.GetValueOrDefault(group)?.Group.Status;

    public bool AllowsPlacement(string group, NodeId peer) =>
        parts.Transport is not IPlacementPolicy policy || policy.AllowsPlacement(group, peer);

    public string? GroupThatNeeds(NodeId peer) => Placement?.View().GroupThatNeeds(peer);

    public void Propose(GroupId group, Proposal proposal)
    {
        if (places.TryGetValue(group, out GroupPlace? place))
        {
            proposal.Group = place.Group;
            place.Loop.Inbox.Post(proposal);
        }
    }

    public void TransferLeadership(GroupId group, NodeId target)
    {
        if (places.TryGetValue(group, out GroupPlace? place))
        {
            place.Loop.Inbox.Post(new TransferCommand(place.Group, target));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RunAsync(Healer healer, MonotonicClock clock, HostRuntime runtime)
    {
        try
        {
            while (runtime.Fault is null)
            {
                foreach (NodeId peer in _heard.Keys)
                {
                    _heard.TryRemove(peer, out _);
                    healer.Heard(peer);
                    if (_reports.TryRemove(peer, out HealthReport? report))
                    {
                        healer.Received(peer, report);
                    }
                }

                TimeSpan delay = clock.Until(healer.Step(clock.Now)) + DelayMin;
                await Task.Delay(delay, parts.TimeProvider, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The host is stopping.
        }
        catch (Exception error)
        {
            runtime.Failed(error);
        }
    }
}
