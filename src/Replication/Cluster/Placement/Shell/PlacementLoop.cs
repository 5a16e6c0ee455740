using System.Collections.Concurrent;
using Replication.Cluster.Nodes;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Steps a host's <see cref="PlacementAgent"/>, and carries out its actions in the background. Until the
/// node has a catalog or self-healing, it has no timer.</summary>
internal sealed class PlacementLoop : IPlacementNode
{
    private const int MaxProposals = 64;
    private static readonly TimeSpan RecoveryDelay = TimeSpan.FromMilliseconds(50);

    private readonly CatalogContext _host;
    private readonly HostRuntime _runtime;
    private readonly CatalogReplica _replica;
    private readonly CatalogClient _client;
    private readonly Func<string, Func<CancellationToken, Task>, Task> _try;
    private readonly AgentLoop<PlacementMessage> _loop;

    // What other threads have seen since the last step.
    private readonly ConcurrentDictionary<NodeId, HealthReport?> _heard = [];
    private readonly ConcurrentDictionary<GroupId, bool> _changed = [];
    private readonly ConcurrentDictionary<GroupId, NodeId> _chosen = [];

    // Only the loop uses this.
    private readonly List<Task> _proposals = [];

    /// <summary>Creates the loop. <paramref name="tryAsync"/> runs named work, and logs its failure.</summary>
    public PlacementLoop(
        CatalogContext host, HostRuntime runtime, CatalogReplica replica, CatalogClient client,
        Func<string, Func<CancellationToken, Task>, Task> tryAsync)
    {
        (_host, _runtime, _replica, _client, _try) = (host, runtime, replica, client, tryAsync);
        _loop = new(host.Time, runtime, maxMessages: 1024);
        ReplicaHostOptions options = host.Definition.Options;
        PlacementSettings settings = new(options.ElectionTimeoutMax, options.ReplaceVoterAfter, options.MoveLeaderAfter)
        {
            IsAutomatic = options.SelfHealing == SelfHealingMode.On,
            IsDryRun = options.SelfHealing == SelfHealingMode.DryRun,
            MaxMoves = options.MaxConcurrentMoves,
            CommitRuleOf = host.CommitRuleOf,
        };
        Agent = new PlacementAgent(this, settings, host.Logger, runtime.Metrics);
        if (options.SelfHealing != SelfHealingMode.Off)
        {
            string mode = settings.IsDryRun ? "in a dry run" : "on";
            host.Logger.HealingStarted(mode, options.ReplaceVoterAfter, options.MoveLeaderAfter);
        }
    }

    public PlacementAgent Agent { get; }

    /// <summary>Gets or sets what tells whether a recovery from lost nodes is unfinished.</summary>
    public Func<bool> IsPaused { get; set; } = () => false;

    public NodeId Id => _host.Self;

    public ITransport Transport => _host.Definition.Transport;

    public bool IsDiskFull => _runtime.IsDiskFull;

    public int RefusedCopies => _runtime.RefusedCopies;

    public long? FreeBytes => _runtime.FreeBytes;

    public int GroupCount => _host.Groups.Names.Count;

    public PlacementState State => _host.Placement;

    public GroupStatus? CatalogStatus => _host.Groups.Catalog?.Client.Status;

    public int ReplicaCount => _host.Records.PlacedCount;

    public GroupId CatalogId => _host.Groups.Catalog?.Id ?? default;

    public IEnumerable<GroupId> Groups => _runtime.GroupIds;

    public IEnumerable<NodeId> Peers =>
        _runtime.Memberships().Where(members => members.Find(Id) is not null).SelectMany(members => members.Ids());

    /// <summary>Asks for a step. Thread-safe.</summary>
    public void Wake() => _loop.Wake();

    /// <summary>Queues a message. Thread-safe.</summary>
    public void Received(NodeId from, PlacementMessage message) => _loop.Received(from, message);

    /// <summary>Sees every peer message. Thread-safe.</summary>
    public void Heard(NodeId from, PeerMessage message)
    {
        if (message is HealthReport report)
        {
            _heard[from] = report;
        }
        else if (!_heard.ContainsKey(from))
        {
            // The lookup takes no lock, and nearly always finds the peer.
            _heard.TryAdd(from, null);
        }
    }

    /// <summary>Asks the agent to look at a group's members. Thread-safe.</summary>
    public void MembersChanged(GroupId group)
    {
        if (_host.Groups.Catalog is not null && _changed.TryAdd(group, true))
        {
            Wake();
        }
    }

    /// <summary>Tells the agent of an operator's transfer of a placed group's leadership. Thread-safe.</summary>
    public void LeaderChosen(GroupId group, NodeId leader)
    {
        _chosen[group] = leader;
        Wake();
    }

    /// <summary>Runs until the host stops. An error of the agent is a broken invariant, and faults the host.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        bool heals = _host.Definition.Options.SelfHealing != SelfHealingMode.Off;
        await _loop.IdleAsync(() => heals || _host.Groups.Catalog is not null, stopping).ConfigureAwait(false);
        try
        {
            await _loop.RunAsync(StepAsync, stopping).ConfigureAwait(false);
        }
        finally
        {
            await Task.WhenAll(_proposals).ConfigureAwait(false);
        }
    }

    public GroupStatus? StatusOf(GroupId group) => _runtime.FindPlace(group)?.Group.Status;

    public FlushSummary ReadFlushes(Instant now) => _runtime.Vitals.Flushes;

    // Any other group is missing only until this node has created it.
    public bool IsDormant(UnplacedGroup group) => _runtime.FindPlace(group.Id) is null
        && (_replica.State.Find(group.Name) is { IsLocal: true } || _host.Records.IsRemoved(group.Id)
            || _host.Groups.Find(group.Name) is not null);

    public ReplicaRecord RecordOf(GroupId group) =>
        _host.Records.Find(group) is { } record ? new(record.Generation, !record.IsFreed) : default;

    public bool AllowsPlacement(string store, NodeId node) => _host.Allows(store, node);

    public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands)
    {
        if (_proposals.Count < MaxProposals)
        {
            _proposals.Add(_try("record a move", token => _client.ProposeAsync(commands, token)));
        }
    }

    public void Propose(GroupId group, Proposal proposal)
    {
        if (_runtime.FindPlace(group) is { } place)
        {
            proposal.Group = place.Group;
            place.Loop.Inbox.Post(proposal);
        }
    }

    public void TransferLeadership(GroupId group, NodeId target) => _runtime.TransferLeadership(group, target);

    public void Found(PlacedGroup group)
    {
        // A created group has the id of its name only if it was restored. It starts from its backup, and never empty.
        CatalogChange? creation = FindCreation(group);
        bool hasIdOfName = group.Id == GroupId.FromName(creation?.FirstName ?? group.Name);
        if (creation is { Group: var listed } && !(listed.IsFromCatalog && hasIdOfName))
        {
            // A declared group was running before it was placed, so the replica waits for its leader.
            GroupRecord record = listed with
            {
                Generation = PlacedGroup.FirstGeneration,
                Founders = hasIdOfName ? null : listed.Founders,
            };
            Change(group, "create", token => PlaceAsync(record, token));
        }
    }

    public void Adopt(PlacedGroup group)
    {
        // Once the replica is freed, calls are routed by the catalog's entry.
        if (FindCreation(group) is { Replicas: > 0, Group: var listed })
        {
            listed = listed with { Generation = PlacedGroup.FirstGeneration };
            Change(group, "place", token => _host.Changes.AdoptAsync(listed).WaitAsync(token));
        }
    }

    public void Join(PlacedGroup group)
    {
        if (FindCreation(group) is { Group: var record })
        {
            record = record with { Generation = group.Generation, Founders = null, AbsentAt = group.SettledAt.Index };
            Change(group, "create", token => PlaceAsync(record, token));
        }
    }

    public void Free(PlacedGroup group) => Change(group, "free", token =>
        _host.Changes.FreeAsync(group.Name, group.Id, group.Generation, group.SettledAt).WaitAsync(token));

    private static void Drain<TKey, TValue>(ConcurrentDictionary<TKey, TValue> seen, Action<TKey, TValue> take)
        where TKey : notnull
    {
        foreach ((TKey key, _) in seen)
        {
            if (seen.TryRemove(key, out TValue? value))
            {
                take(key, value);
            }
        }
    }

    private async ValueTask<Instant> StepAsync(Instant now)
    {
        if (IsPaused())
        {
            return now + RecoveryDelay;
        }

        if (_host.IsRecovering())
        {
            long start = _host.Time.GetTimestamp();
            await _try("record the quorum recovery", token => _host.RecoverAsync(_client, token)).ConfigureAwait(false);
            return now + _host.Time.GetElapsedTime(start) + RecoveryDelay;
        }

        _proposals.RemoveAll(proposal => proposal.IsCompleted);
        _loop.Deliver(Agent.Received);
        Drain(_heard, Agent.Heard);
        Drain(_changed, (group, _) => Agent.MembersChanged(group));
        Drain(_chosen, Agent.LeaderChosen);
        return Agent.Step(now);
    }

    private CatalogChange? FindCreation(PlacedGroup group) =>
        _replica.State.Groups.GetValueOrDefault(group.Name) is { } found && found.Group.Id == group.Id ? found : null;

    private async Task<bool> PlaceAsync(GroupRecord record, CancellationToken token)
    {
        if (_host.Groups.Find(record.Name) is { } other && other.Id != record.Id)
        {
            // A deleted store may still have the name.
            await _replica.ReconcileAsync(PartitionName.StoreOf(record.Name), token).ConfigureAwait(false);
        }

        return await _host.Changes.PlaceAsync(record).WaitAsync(token).ConfigureAwait(false);
    }

    private void Change(PlacedGroup group, string verb, Func<CancellationToken, Task<bool>> change) =>
        _loop.Start(group.Id, () => _try($"{verb} its replica of '{group.Name}'", async token =>
        {
            // A change that had no effect waits for the timer, so that repeating it does not spin.
            ReplicaRecord before = RecordOf(group.Id);
            if (await change(token).ConfigureAwait(false) && RecordOf(group.Id) != before)
            {
                Wake();
            }
        }));
}
