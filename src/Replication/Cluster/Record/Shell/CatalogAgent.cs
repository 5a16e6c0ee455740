using System.Threading.Channels;
using Replication.Cluster.Levels.Legacy.Shell;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Record.Shell;

/// <summary>Owns the parts and the background loops of the replicated catalog. Until a cluster uses the catalog, the
/// loops have no timer, send nothing and write nothing. Thread-safe.</summary>
internal sealed class CatalogAgent : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly CatalogContext _host;
    private readonly CatalogReplica _replica;
    private readonly CatalogFounder _founder;
    private readonly StoreSurvey _survey;
    private readonly HostRuntime _runtime;
    private readonly RecordLoop _recording;
    private readonly PlacementLoop _placing;
    private readonly RecoveryLoop _recovering;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationToken _stopping;

    // Senders repeat themselves, so a full queue may drop packets.
    private readonly Channel<(NodeId From, CatalogMessage Message)> _inbox =
        Channel.CreateBounded<(NodeId, CatalogMessage)>(256);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(1);
    private Task _loops = Task.CompletedTask;
    private long _warnedAt;
    private int _appliedChanges;

    public CatalogAgent(CatalogContext host, HostRuntime runtime)
    {
        (_host, _stopping) = (host, _stop.Token);
        _replica = new CatalogReplica(host, Wake);
        _founder = new CatalogFounder(host, _replica, Wake, _stopping);
        _survey = new StoreSurvey(host, runtime);
        CatalogClient client = new(host, _founder, _stopping);
        _runtime = runtime;
        _recording = new RecordLoop(host, runtime, _replica, _founder, client, TryAsync);
        _founder.Absent = () => Record.Absent;
        PlacementGate gate = new(host, _survey);
        _placing = new PlacementLoop(host, runtime, _replica, client, TryAsync);
        CatalogWaits waits = new(host, _placing);
        PlacedStores placed = new(host, _replica, client, waits, _survey, gate);
        Calls = new CatalogCalls(host, _replica, client, waits, placed, _survey);
        Placement = new HostPlacement(host, _replica, client, gate, _placing.Agent);
        PlacementDescription description = new(host, Placement);
        NodeChanges nodes = new(
            host, _replica, waits, description.IsReachable, id => Placement.View.Placement.Draining.Contains(id));
        NodeIntents intents = new(host, client, _placing, waits);
        DormantCheck dormant = new(Placement, _survey);
        Cluster = new ClusterCalls(host, Placement, description, nodes, intents, dormant, waits, client);
        Calls.Counts = new ReplicaCounts(host, client, Placement, _survey, Cluster, () => Record);
        runtime.MembersObserver = _placing.MembersChanged;
        runtime.Router.Observer = host.Definition.Options.SelfHealing == SelfHealingMode.Off ? null : _placing.Heard;
        runtime.Router.PlacementReceived = _placing.Received;
        runtime.Router.IsPlaced = group => _placing.Agent.State.Find(group) is not null;
        runtime.Router.NameOf = group => _replica.State.Changes.Find(change => change.Group.Id == group)?.Group.Name;
        host.Groups.CatalogMachine.Changed = Applied;
        _recovering = new RecoveryLoop(host, runtime, Placement, TryAsync);
        _placing.IsPaused = () => _recovering.Progress.IsUnfinished;
        Recovery = new RecoveryCalls(host, _recovering, client);
    }

    public CatalogCalls Calls { get; }

    public HostPlacement Placement { get; }

    public ClusterCalls Cluster { get; }

    public RecoveryCalls Recovery { get; }

    public RecordStatus Record => _recording.Status;

    private bool IsInUse => _host.Groups.Catalog is not null || _founder.IsUnfinished;

    public void Start() => _loops = Task.WhenAll(
        Task.Run(() => _recording.RunAsync(_stopping)), Task.Run(() => _recovering.RunAsync(_stopping)),
        Task.Run(ReceiveAllAsync), Task.Run(MaintainAsync), Task.Run(() => _placing.RunAsync(_stopping)));

    public void Received(NodeId from, CatalogMessage message) => _inbox.Writer.TryWrite((from, message));

    /// <inheritdoc cref="PlacementLoop.LeaderChosen"/>
    public void LeaderChosen(HostedGroup group, NodeId leader) => _placing.LeaderChosen(group.Id, leader);

    /// <summary>Creates a per-node group. Once the founders are no longer the members, it waits for the catalog, where
    /// a declaration may have given its name other first members.</summary>
    public async Task CreatePerNodeAsync(GroupRecord record)
    {
        bool waits = record.Founders is null && _host.HasPromised && _host.Groups.Catalog is { } catalog
            && _host.Founders.Members.Count > 0
            && (!CatalogContext.MembersOf(catalog).Members.SequenceEqual(_host.Founders.Members)
                || _replica.State.Find(record.Name) is { Group.IsSeeded: true });
        if ((waits || _host.Groups.Catalog is null) && _host.Groups.Find(record.Name) is null)
        {
            CheckFounders([record]);
        }

        await _host.Changes.CreateAsync(record with { IsSeeded = waits }).ConfigureAwait(false);
        if (waits)
        {
            _recording.Wake();
        }
    }

    /// <summary>Logs the new groups that start on founders that are no longer the members.</summary>
    public void CheckFounders(IEnumerable<GroupRecord> groups)
    {
        Membership founders = _host.Founders;
        if (founders.Members.Count == 0 || _runtime.Memberships().All(HasFounders)
            || _host.FirstMembers() is not { Members.Count: > 0 } members || HasFounders(members))
        {
            return;
        }

        foreach (GroupRecord group in groups.Where(group =>
            group is { Founders: null, IsSeeded: false } && !_replica.State.Groups.ContainsKey(group.Name)))
        {
            _host.Logger.FoundedOnOldMembers(group.Name, founders, members);
        }

        bool HasFounders(Membership each) => each.Members.Where(member => member.Votes).Select(member => member.Id)
            .SequenceEqual(founders.Members.Select(member => member.Id));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Recovery.StopAsync().ConfigureAwait(false);
        _stop.Dispose();
    }

    private void Wake()
    {
        _wake.Writer.TryWrite(true);
        _recording.Wake();
        _placing.Wake();
    }

    private void Applied()
    {
        // The steps of a move change no name, so there is nothing to announce or reconcile.
        int changes = _host.Groups.CatalogMachine.State.Changes.Count;
        if (Interlocked.Exchange(ref _appliedChanges, changes) != changes)
        {
            _wake.Writer.TryWrite(true);
            _recording.Wake();
        }

        _placing.Wake();
    }

    private async Task ReceiveAllAsync()
    {
        await foreach (var (from, message) in _inbox.Reader.ReadAllAsync(_stopping).ConfigureAwait(false))
        {
            try
            {
                await HandleAsync(from, CatalogCodec.ReadPacket(message.Packet)).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // The top of a background loop, which one bad message must not end.
                if (!_stopping.IsCancellationRequested && MayWarn())
                {
                    _host.Logger.CatalogMessageIgnored(from.Value, e.Message);
                }
            }
        }
    }

    private async Task HandleAsync(NodeId from, CatalogPacket packet)
    {
        switch (packet)
        {
            case CatalogSync sync:
                await _replica.ReceiveAsync(from, sync, _stopping).ConfigureAwait(false);
                break;
            case FoundingRequest request:
                _host.Send(from, await _founder.VoteAsync(request, _stopping).ConfigureAwait(false));
                break;
            case FoundingReply reply:
                _founder.Receive(from, reply);
                break;
            case RecordReport report:
                _recording.Received(from, report);
                break;
            case StoreQuery query:
                _host.Send(from, _survey.Answer(query));
                break;
            case StoreReport report:
                _survey.Receive(from, report);
                break;
        }
    }

    private async Task MaintainAsync()
    {
        while (!IsInUse)
        {
            await _wake.Reader.ReadAsync(_stopping).ConfigureAwait(false);
        }

        // Work that waits for a quorum must not delay the reconciling.
        Task slow = Task.WhenAll(MaintainGroupAsync(), SaveRecordAsync());
        using ITimer timer = _host.Time.CreateTimer(_ => Wake(), null, Interval, Interval);
        try
        {
            while (true)
            {
                if (!_replica.IsCatchingUp())
                {
                    _replica.Announce(_runtime.Memberships().Where(members => members.Find(_host.Self) is not null)
                        .SelectMany(members => members.Members.Concat(members.Outgoing)).Select(m => m.Id).Distinct());
                    await TryAsync("create or remove a group of the catalog", _replica.ReconcileChangesAsync)
                        .ConfigureAwait(false);
                    _recording.Wake();
                }

                await _wake.Reader.ReadAsync(_stopping).ConfigureAwait(false);
            }
        }
        finally
        {
            await slow.ConfigureAwait(false);
        }
    }

    private async Task MaintainGroupAsync()
    {
        while (true)
        {
            await Task.Delay(Interval, _host.Time, _stopping).ConfigureAwait(false);
            if (_founder.IsUnfinished)
            {
                await TryAsync("finish founding the catalog", token => _founder.FindAsync(mayFound: true, token))
                    .ConfigureAwait(false);
            }

            await TryAsync("record epoch floors in the catalog", Calls.ShareFloorsAsync).ConfigureAwait(false);
        }
    }

    private async Task SaveRecordAsync()
    {
        do
        {
            // A node that stops saves once more.
            await Task.Delay(Interval / 4, _host.Time, _stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_runtime.IsDiskFull)
            {
                await TryAsync("save the catalog", token => _replica.SaveAsync(Placement.View.Placement, token))
                    .ConfigureAwait(false);
            }
        }
        while (!_stopping.IsCancellationRequested);
    }

    private async Task TryAsync(string work, Func<CancellationToken, Task> run)
    {
        try
        {
            await run(_stopping).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // The top of a background loop. A disk error has already faulted the host.
            if (!_stopping.IsCancellationRequested && MayWarn())
            {
                _host.Logger.CatalogWorkFailed(work, e.Message);
            }
        }
    }

    private bool MayWarn()
    {
        long last = Interlocked.Read(ref _warnedAt);
        return (last == 0 || _host.Time.GetElapsedTime(last) >= WarningInterval)
            && Interlocked.CompareExchange(ref _warnedAt, _host.Time.GetTimestamp(), last) == last;
    }
}
