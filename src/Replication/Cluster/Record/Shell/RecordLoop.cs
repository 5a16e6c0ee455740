using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Steps a host's <see cref="RecordAgent"/>, and carries out its actions in the background.</summary>
internal sealed class RecordLoop : IRecordNode
{
    private static readonly TimeSpan WarnAfter = TimeSpan.FromSeconds(15);

    private readonly CatalogContext _host;
    private readonly HostRuntime _runtime;
    private readonly CatalogReplica _replica;
    private readonly CatalogFounder _founder;
    private readonly CatalogClient _client;
    private readonly Func<string, Func<CancellationToken, Task>, Task> _try;
    private readonly RecordAgent _agent;
    private readonly HashSet<string> _declared;
    private readonly AgentLoop<RecordReport> _loop;

    // Only the loop uses these.
    private (ClusterLevel Promised, ClusterLevel Recorded, bool IsFounding) _announced;
    private bool _hasWarned;

    /// <summary>Creates the loop. <paramref name="tryAsync"/> runs named work, and logs its failure.</summary>
    public RecordLoop(
        CatalogContext host,
        HostRuntime runtime,
        CatalogReplica replica,
        CatalogFounder founder,
        CatalogClient client,
        Func<string, Func<CancellationToken, Task>, Task> tryAsync)
    {
        (_host, _runtime, _replica, _founder, _client, _try) = (host, runtime, replica, founder, client, tryAsync);
        _loop = new(host.Time, runtime, maxMessages: 256);
        _declared = new(DeclaredGroups.List(host.Definition).Select(group => group.Name), StringComparer.Ordinal);
        RecordSettings settings = HostLevel.SettingsOf(
            host.Definition, host.Records.Vote, host.Groups.WithCatalog.Any(CatalogContext.HasLog));
        settings = runtime.Dormant.HoldsGate || host.Definition.Options.RefusesRecord
            ? settings with { Allowed = ClusterLevel.None, IsFounding = false }
            : settings;
        (host.Groups.Level.IsFounding, host.Groups.Level.IsOpening) = (settings.IsFounding, settings.IsWilling);
        _agent = new RecordAgent(this, host.Groups.Level, settings);
        if (host.Definition.Options.HoldUpgrade)
        {
            host.Logger.UpgradeHeld(host.Self.Value);
        }
    }

    /// <inheritdoc cref="RecordAgent.Status"/>
    public RecordStatus Status => _agent.Status;

    public NodeId Id => _host.Self;

    public ITransport Transport => _host.Definition.Transport;

    public int Incarnation => _host.Incarnation;

    public Membership Founders => _host.Founders;

    public CatalogState Catalog => _replica.State;

    public GroupStatus? CatalogStatus => _host.Groups.Catalog?.Client.Status;

    public int GroupsVersion => _host.Groups.Version;

    /// <summary>Asks for a step. Thread-safe.</summary>
    public void Wake() => _loop.Wake();

    /// <summary>Queues a report. Thread-safe.</summary>
    public void Received(NodeId from, RecordReport report) => _loop.Received(from, report);

    /// <inheritdoc cref="RecordAgent.Excuse"/>
    public void Excuse(IEnumerable<NodeId> leaving)
    {
        _agent.Excuse(leaving);
        Wake();
    }

    /// <summary>Runs until the host stops. An error of the agent is a broken invariant, and faults the host.</summary>
    public Task RunAsync(CancellationToken stopping) => _loop.RunAsync(now => new(Step(now)), stopping);

    public IReadOnlyList<HeldGroup> ListGroups() =>
    [
        .. from record in _host.Records.Groups
           let replica = _runtime.FindPlace(record.Id)?.Group
           where !record.IsPlaced && replica is not null
           orderby record.Id.Value
           select new HeldGroup(record, IsDeclared(record), replica.Status, replica.IsIsolated),
        .. _runtime.Dormant.All.Select(group => group.Record).OfType<GroupRecord>().Where(record => !record.IsSeeded)
            .Select(record => new HeldGroup(record, IsDeclared: false, Status: null, IsIsolated: false)),
    ];

    // A placed group lists a lost node until another replaces it. That node can never report, or run again.
    public NodeId[] ListNodes() => [.. _host.Nodes().Except(_host.Placement.LostNodes)];

    public bool Allows(string store, NodeId node) => _host.Allows(store, node);

    public void Promise(ClusterLevel level, bool isFounding)
    {
        // The catalog must be able to follow, or new declarations would wait for ever.
        if (!_runtime.IsDiskFull && (CatalogStatus is not null || _host.FirstMembers().Members is not [_, ..] members
            || _host.Definition.Options.CommitRule.Obstacle(members) is null))
        {
            Run("agree to the upgrade", token => _founder.PromiseAsync(level, isFounding, token));
        }
    }

    public void FoundCatalog() => Run("found the catalog", token => _founder.FindAsync(mayFound: true, token));

    public void Propose(IReadOnlyList<CatalogChange> changes)
    {
        if (!_host.IsRecovering())
        {
            // An accepted change wakes the loop. Another waits for the timer, so that repeating it does not spin.
            Run("record its groups", token => _client.ChangeAsync(changes[0].Group.Name, [.. changes], token), false);
        }
    }

    public void Found(GroupRecord record, Membership founders) =>
        Run($"start '{record.Name}'", token => _host.Changes.FoundAsync(record, founders).WaitAsync(token), false);

    public void Discard(GroupRecord record) => Run($"replace '{record.Name}'", async token =>
    {
        await _host.Changes.RemoveAsync(record.Name, record.Id).WaitAsync(token).ConfigureAwait(false);
        await _replica.ReconcileAsync(record.Name, token).ConfigureAwait(false);
    });

    // A rollback must not turn a group that still waits for its members into a per-node group on the founders.
    private bool IsDeclared(GroupRecord group) =>
        _declared.Contains(group.Name) || _host.Groups.Kinds.WasDefined(group.Id);

    private Instant Step(Instant now)
    {
        _loop.Deliver(_agent.Received);
        Instant next = _agent.Step(now);
        AnnounceLevel();
        if (!_hasWarned && _runtime.Uptime >= WarnAfter)
        {
            _hasWarned = true;
            WarnOfWaitingGroups();
        }

        return next;
    }

    // An idle group would otherwise see a new level only at its next heartbeat.
    private void AnnounceLevel()
    {
        NodeLevel level = _host.Groups.Level;
        if (_announced == (level.Promised, level.Recorded, level.IsFounding))
        {
            return;
        }

        _announced = (level.Promised, level.Recorded, level.IsFounding);
        int newest = FormatLevels.GroupFormatOf(FormatLevels.Newest);
        foreach (HostedGroup group in _host.Groups.All.Where(group => group.Gate?.Format < newest))
        {
            GroupPlace? place = _runtime.FindPlace(group.Record.Id);
            place?.Loop.Inbox.Post(new WakeCommand(place.Group));
        }
    }

    private void WarnOfWaitingGroups()
    {
        string need = Status.WaitingFor.Count > 0
            ? $"node {string.Join(", ", Status.WaitingFor)} to run this release"
            : "a majority with free disk space, a node that the residency rules allow, and the same kind on all nodes";
        foreach (HeldGroup group in ListGroups().Where(group => group is { IsIsolated: true, HasLog: false }))
        {
            _host.Logger.DeclarationWaits(group.Record.Name, need);
        }
    }

    private void Run(string name, Func<CancellationToken, Task> work, bool wakes = true) =>
        _loop.Start(name, () => _try(name, async token =>
        {
            await work(token).ConfigureAwait(false);
            if (wakes)
            {
                Wake();
            }
        }));
}
