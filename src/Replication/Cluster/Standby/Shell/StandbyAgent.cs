using Replication.Cluster.Purging;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>A node's part in a standby cluster: puts the parts together, runs their loops, and authorizes and
/// dispatches their messages. Without a record or settings, the loops sleep. Thread-safe.</summary>
internal sealed class StandbyAgent
{
    // A command's checks may wait for both the other cluster and the arbiter.
    private static readonly TimeSpan CommandTime = TimeSpan.FromSeconds(40);

    private readonly StandbyContext _context;
    private readonly GroupSurvey _survey;
    private readonly PeerContact _contact;
    private readonly Promises _promises;
    private readonly NodeLease _lease;
    private readonly Pairing _pairing;
    private readonly StandbyUpdater _updater;
    private readonly ClusterSwitchover _switchover;
    private readonly ClusterFailover _failover;
    private readonly KeptCopies _kept;
    private readonly CoverageLoop _coverage;
    private readonly StandbyReporter _reporter;

    /// <summary>Creates the agent, and gives the guard its role. Call it before any group serves.</summary>
    public StandbyAgent(
        IStandbyNode node, StandbySettings? settings = null, bool acceptsForwarding = false, string? clusterName = null)
    {
        _context = new(node, settings) { ClusterName = clusterName ?? settings?.Name };
        ArbiterClient arbiter = new(_context);
        Jobs = new(_context);
        _survey = new(_context, Jobs);
        _contact = new(_context, _survey, acceptsForwarding);
        _promises = new(_context);
        _lease = new(_context, _contact, arbiter);
        _pairing = new(_context, _survey, _contact, arbiter);
        _updater = new(_context, _contact, arbiter, _pairing);
        _switchover = new(_context, _survey, _contact, arbiter);
        _kept = new(_context, _survey, _contact);
        _failover = new(_context, _survey, _contact, arbiter, _promises, _lease, _kept);
        _coverage = new(_context, _survey, _contact, arbiter, _kept);
        Inspector = new(_context);
        _reporter = new(_context, _survey, _contact, _lease);
        _context.Refresh();
    }

    /// <summary>Gets the record that this node acts on; null if there is none.</summary>
    public StandbyRecord? Record => _context.Record is { Version: > 0 } record ? record : null;

    /// <inheritdoc cref="ClusterGuard.Role"/>
    public ClusterRole? Role => _context.Environment.Cluster.Role;

    /// <inheritdoc cref="StandbyContext.Changed"/>
    public PublishSignal Changed => _context.Changed;

    public JobTurns Jobs { get; }

    public GroupInspector Inspector { get; }

    /// <summary>Gets or sets what serves the primary's round of a purge, for this whole cluster.</summary>
    public Func<PurgeMessage, CancellationToken, Task<PurgeMessage>>? PurgeCopyAsync { get; set; }

    /// <summary>Gets or sets what serves a round of a purge for this node's replicas.</summary>
    public Func<PurgeMessage, CancellationToken, Task<PurgeMessage>>? PurgeNodeAsync { get; set; }

    /// <summary>Gets whether this node may acknowledge writes now, without I/O.</summary>
    public bool AcceptsWrites => _reporter.AcceptsWrites;

    public bool PeerAcceptsForwarding => _contact.View is { Reply.AcceptsForwarding: true };

    /// <summary>Gets the time since the last answered heartbeat was sent; null if there was none.</summary>
    public TimeSpan? SincePeerContact => _context.Now - _contact.View?.SentAt;

    /// <summary>Gets the status of about a second ago, without I/O. Only the catalog's leader of a pair has one.
    /// </summary>
    public StandbyStatus? LastStatus => _coverage.Last is { } own ? _reporter.StatusOf(own) : null;

    /// <summary>Gets what any node knows without I/O: the status without its own cluster's groups. It is null if the
    /// cluster has neither a record nor settings.</summary>
    public StandbyStatus? LocalStatus =>
        Record is null && _context.Environment.Cluster.Role is null ? null : _reporter.StatusOf(ClusterFacts.None);

    /// <summary>Gets a moment at which the other cluster was not a primary; null if none is known.</summary>
    public Instant? FollowedAt => _contact.View is { Record.IsSource: false } view ? view.SentAt : null;

    /// <summary>Call it whenever the node's record or stores may have changed. Never blocks.</summary>
    public void Refresh() => _context.Refresh();

    /// <summary>Runs until the node stops. The node must have the catalog's group.</summary>
    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
        _context.RepeatAsync(_pairing.RunAsync, StandbyJob.Pairing, isWoken: false, stop),
        _context.RepeatAsync(_contact.RunAsync, StandbyJob.Heartbeat, isWoken: false, stop),
        _context.RepeatAsync(new GroupFollower(_context, _contact).RunAsync, kind: null, isWoken: true, stop),
        _context.RepeatAsync(_coverage.RunAsync, StandbyJob.Coverage, isWoken: true, stop),
        _context.RepeatAsync((_, token) => _kept.RunAsync(token), StandbyJob.Expiry, isWoken: false, stop),
        _context.RepeatAsync(_switchover.RunAsync, StandbyJob.Switchover, isWoken: true, stop),
        _context.RepeatAsync(_failover.RunAsync, StandbyJob.Failover, isWoken: false, stop),
        _context.RepeatAsync(_lease.RenewAsync, StandbyJob.Arbiter, isWoken: false, stop),
        _context.RepeatAsync(_lease.AskPromiseAsync, kind: null, isWoken: false, stop),
        _context.RepeatAsync(_lease.ConfirmAsync, kind: null, isWoken: false, stop));

    public async Task<StandbyStatus> GetStatusAsync(CancellationToken cancellationToken)
    {
        await _contact.RefreshAsync(cancellationToken).ConfigureAwait(false);
        return _reporter.StatusOf(await _survey.AskAllAsync(cancellationToken).ConfigureAwait(false));
    }

    /// <inheritdoc cref="LinkEnvironment.FindCopyAsync"/>
    public Task<GeoStatus?> FindCopyAsync(string group, CancellationToken cancellationToken) =>
        _survey.FindCopyAsync(group, cancellationToken);

    /// <summary>Sends a request to the other cluster of the pair.</summary>
    public Task<StandbyMessage> CallPeerAsync(StandbyMessage request, CancellationToken cancellationToken) =>
        _contact.CallAsync(_context.Record.Peer ?? throw StandbyArguments.NoPeer(), request, cancellationToken);

    /// <inheritdoc cref="LinkEnvironment.MayCopyStore"/>
    public bool MayCopyStore(string group)
    {
        // A node that has not read the record yet must not rule a copy out.
        string name = PartitionName.StoreOf(group);
        return Record is not { } record || (!Array.Exists(record.Gaps, gap => gap.Store.Name == name)
            && _context.Node.Stores.Concat(record.Awaited).Any(store =>
                store.Name == name && store.Kind == GroupKind.KeyValueStore && store.Groups.Contains(group)));
    }

    /// <summary>Handles a message from a client or another cluster.</summary>
    /// <remarks>A <see cref="LinkException"/> becomes a reply. Other exceptions concern this node, and the transport
    /// may try another.</remarks>
    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ReadOnlyMemory<byte> bytes, LinkCaller caller, CancellationToken cancellationToken)
    {
        try
        {
            StandbyMessage request = Admit(StandbyMessage.Decode(bytes), caller);
            if (request.Call == StandbyCall.Status)
            {
                return (StandbyMessage.Reply with
                {
                    Status = await GetStatusAsync(cancellationToken).ConfigureAwait(false),
                }).Encode();
            }

            await _context.ReadAsync(cancellationToken).ConfigureAwait(false);
            NodeId leader = _context.Node.Catalog.Status.Raft.Leader;
            TimeSpan timeout = request.Call == StandbyCall.Promise ? StandbyContext.Interval : CommandTime;
            return request.Call == StandbyCall.Heartbeat || leader == _context.Node.Id || leader.IsNone
                ? (await DispatchAsync(request, cancellationToken).ConfigureAwait(false)).Encode()
                : await _context.Node.AskAsync(leader, bytes, timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException error)
        {
            return StandbyMessage.Of(error).Encode();
        }
    }

    /// <summary>Handles a survey, or a message that another node of this cluster has admitted.</summary>
    public async Task<byte[]> ServeNodeAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        try
        {
            StandbyMessage request = StandbyMessage.Decode(bytes);
            switch (request.Call)
            {
                case StandbyCall.Survey:
                    return (await _survey.ServeAsync(request, cancellationToken).ConfigureAwait(false)).Encode();
                case StandbyCall.FindCopy:
                    GeoStatus? copy = _survey.FindCopy(request.Name, needsLeader: true);
                    return (StandbyMessage.Reply with { Copy = copy }).Encode();
                case StandbyCall.PurgeNode when (request.Purge, PurgeNodeAsync) is ({ } round, { } serve):
                    round = await serve(round, cancellationToken).ConfigureAwait(false);
                    return (StandbyMessage.Reply with { Purge = round }).Encode();
                case StandbyCall.Inspect:
                    return (StandbyMessage.Reply with { Inspected = Inspector.Serve(request.Names ?? []) }).Encode();
                default:
                    await _context.ReadAsync(cancellationToken).ConfigureAwait(false);
                    return (await DispatchAsync(request, cancellationToken).ConfigureAwait(false)).Encode();
            }
        }
        catch (ReplicationException error)
        {
            return StandbyMessage.Of(error as LinkException ?? new(LinkError.Unavailable, error.Message)).Encode();
        }
    }

    private StandbyMessage Admit(StandbyMessage request, LinkCaller caller)
    {
        Guid own = _context.ClusterId;
        bool isAllowed = request.Call == StandbyCall.Status
            || (request.IsFromOperator && caller.IsOperator)
            || (request is { IsFromPeer: true, From: { } from, Record: not null }
                && (caller.IsOperator || from == caller.Cluster));
        return (request.To ?? own) != own
                ? throw new LinkException(
                    LinkError.WrongCluster,
                    $"The endpoints belong to cluster {own}, not {request.To}. If it has replaced that one, run "
                    + "'standby create' there.")
            : !request.IsFromOperator && !request.IsFromPeer && request.Call != StandbyCall.Status
                ? throw new LinkException(
                    LinkError.Invalid, $"The standby call {request.Call} is unknown. Upgrade the older side.")
            : isAllowed ? request
            : throw new LinkException(
                LinkError.Denied,
                $"{request.Call} needs an operator's certificate for cluster {own}, or a paired node's.");
    }

    private async Task<StandbyMessage> DispatchAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (request.IsFromOperator)
        {
            return await OperateAsync(request, _context.Record, cancellationToken).ConfigureAwait(false);
        }

        await _contact.ObserveAsync(request, cancellationToken).ConfigureAwait(false);
        StandbyMessage reply = StandbyMessage.Reply;
        switch (request.Call)
        {
            case StandbyCall.Heartbeat:
                return await _contact.ServeAsync(request, cancellationToken).ConfigureAwait(false);
            case StandbyCall.Join:
                reply = await _pairing.AdmitAsync(request, cancellationToken).ConfigureAwait(false);
                break;
            case StandbyCall.Leave:
                await _updater.LeftAsync(request, cancellationToken).ConfigureAwait(false);
                break;
            case StandbyCall.Drain:
                reply = await _switchover.DrainAsync(request, cancellationToken).ConfigureAwait(false);
                break;
            case StandbyCall.Purge:
                reply = reply with { Purge = await ServePurgeAsync(request, cancellationToken).ConfigureAwait(false) };
                break;
            case StandbyCall.Promise:
                reply = reply with
                {
                    IsGranted = await _promises.TryGiveAsync(request, cancellationToken).ConfigureAwait(false),
                };
                break;
        }

        return _contact.Signed(reply);
    }

    private Task<PurgeMessage> ServePurgeAsync(StandbyMessage request, CancellationToken cancellationToken) =>
        StandbyRules.IsPeer(_context.Record, request) && _context.Record.Role == GeoRole.Standby
        && (request.Purge, PurgeCopyAsync) is ({ Sources: not null } round, { } serve)
            ? serve(round, cancellationToken)
            : throw StandbyChecks.WrongState(
                $"Cluster {_context.ClusterId} is not the caller's standby now. Run 'replication standby status'.");

    private async Task<StandbyMessage> OperateAsync(
        StandbyMessage request, StandbyRecord record, CancellationToken token)
    {
        switch (request)
        {
            case { Call: StandbyCall.Create, Definition: { } definition }:
                await _pairing.CreateAsync(definition, token).ConfigureAwait(false);
                return definition.DiscardDivergentWrites ? new(StandbyCall.AwaitFailback) : StandbyMessage.Reply;
            case { Call: StandbyCall.FirstStart }:
                await _pairing.ConfirmFirstStartAsync(record, token).ConfigureAwait(false);
                return StandbyMessage.Reply;
            case { Call: StandbyCall.Update, Update: { } update }:
                await _updater.UpdateAsync(record, update, token).ConfigureAwait(false);
                return StandbyMessage.Reply;
            case { Call: StandbyCall.Delete }:
                return StandbyMessage.Reply with
                {
                    Warning = await _updater.DeleteAsync(record, request.IsPeerStopped, token).ConfigureAwait(false),
                };
            case { Call: StandbyCall.Restore, Names: [var kept, var name] }:
                await _kept.RestoreAsync(record, kept, name, token).ConfigureAwait(false);
                return StandbyMessage.Reply;
            case { Call: StandbyCall.Create or StandbyCall.Update or StandbyCall.Restore }:
                throw new LinkException(LinkError.Invalid, $"The standby call {request.Call} is incomplete.");
            case var _ when !record.IsPaired:
                throw StandbyArguments.NoPeer();
            case { Call: StandbyCall.Switchover }:
                long attempt = record.Role == GeoRole.Primary
                    ? record.Promotion?.Attempt ?? 0
                    : await _switchover.BeginAsync(record, token).ConfigureAwait(false);
                return await _reporter.AwaitPromotionAsync(attempt, stalls: 0, token).ConfigureAwait(false);
            case { Call: StandbyCall.Failover }:
                await _failover.BeginAsync(record, request, token).ConfigureAwait(false);
                return await _reporter.AwaitPromotionAsync(attempt: 0, stalls: 0, token).ConfigureAwait(false);
            case { Call: StandbyCall.Failback }:
                await _pairing.FailBackAsync(record, token).ConfigureAwait(false);
                return new(StandbyCall.AwaitFailback);
            case { Call: StandbyCall.AwaitFailback }:
                return await _reporter.AwaitFailbackAsync(request.Stalls, token).ConfigureAwait(false);
            default:
                return await _reporter.AwaitPromotionAsync(request.Attempt, request.Stalls, token)
                    .ConfigureAwait(false);
        }
    }
}
