using System.Threading.Channels;
using Replication.Cluster.Placement.Shell;
using Replication.Diagnostics;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Record.Shell;

/// <summary>Runs a node's part of the catalog: its messages, its founding and its saved copy. Until a cluster uses the
/// catalog, the loops have no timer, send nothing and write nothing. Thread-safe.</summary>
internal sealed class CatalogAgent
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly CatalogContext _host;
    private readonly CatalogFounder _founder;
    private readonly HostRuntime _runtime;
    private readonly RecordLoop _recording;
    private readonly CancellationToken _stopping;

    // Senders repeat themselves, so a full queue may drop packets.
    private readonly Channel<(NodeId From, CatalogMessage Message)> _inbox =
        Channel.CreateBounded<(NodeId, CatalogMessage)>(256);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(1);
    private long _warnedAt;
    private int _appliedChanges;

    public CatalogAgent(CatalogContext host, HostRuntime runtime, CancellationToken stopping)
    {
        (_host, _runtime, _stopping) = (host, runtime, stopping);
        Replica = new CatalogReplica(host, Wake);
        _founder = new CatalogFounder(host, Replica, Wake, stopping) { Gate = () => Record };
        Survey = new StoreSurvey(host, runtime);
        Client = new CatalogClient(host, _founder, Excuse, stopping);
        _recording = new RecordLoop(host, runtime, Replica, _founder, Client, TryAsync);
        host.Groups.CatalogMachine.Changed = Applied;
    }

    /// <summary>Gets or sets what is told that the catalog may have changed. It must not block.</summary>
    public Action? Changed { get; set; }

    /// <summary>Gets or sets what handles the packets of the standby agent. It must not block.</summary>
    public Action<NodeId, StandbyPacket>? StandbyReceived { get; set; }

    public CatalogReplica Replica { get; }

    public CatalogClient Client { get; }

    public StoreSurvey Survey { get; }

    public RecordStatus Record => _recording.Status;

    private bool IsInUse => _host.Groups.Catalog is not null || _founder.IsUnfinished;

    /// <summary>Runs until the host stops.</summary>
    public Task RunAsync(CatalogCalls calls, HostPlacement placement) => Task.WhenAll(
        Task.Run(() => _recording.RunAsync(_stopping)), Task.Run(ReceiveAllAsync),
        Task.Run(() => MaintainAsync(calls, placement)));

    public void Received(NodeId from, CatalogMessage message) => _inbox.Writer.TryWrite((from, message));

    /// <summary>Creates a per-node group. Once the founders are no longer the members, it waits for the catalog, where
    /// a declaration may have given its name other first members.</summary>
    public async Task CreatePerNodeAsync(GroupRecord record)
    {
        bool waits = record.Founders is null && _host.HasPromised && _host.Groups.Catalog is { } catalog
            && _host.Founders.Members.Count > 0
            && (!CatalogContext.MembersOf(catalog).Members.SequenceEqual(_host.Founders.Members)
                || Replica.State.Find(record.Name) is { Group.IsSeeded: true });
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
            group is { Founders: null, IsSeeded: false } && !Replica.State.Groups.ContainsKey(group.Name)))
        {
            _host.Logger.FoundedOnOldMembers(group.Name, founders, members);
        }

        bool HasFounders(Membership each) => each.Members.Where(member => member.Votes).Select(member => member.Id)
            .SequenceEqual(founders.Members.Select(member => member.Id));
    }

    private void Excuse(IEnumerable<NodeId> leaving) => _recording.Excuse(leaving);

    private void Wake()
    {
        _wake.Writer.TryWrite(true);
        _recording.Wake();
        Changed?.Invoke();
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

        Changed?.Invoke();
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
                await Replica.ReceiveAsync(from, sync, _stopping).ConfigureAwait(false);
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
            case StandbyPacket standby:
                StandbyReceived?.Invoke(from, standby);
                break;
            case StoreQuery query:
                _host.Send(from, Survey.Answer(query));
                break;
            case StoreReport report:
                Survey.Receive(from, report);
                break;
        }
    }

    private async Task MaintainAsync(CatalogCalls calls, HostPlacement placement)
    {
        while (!IsInUse)
        {
            await _wake.Reader.ReadAsync(_stopping).ConfigureAwait(false);
        }

        // Work that waits for a quorum must not delay the reconciling.
        Task slow = Task.WhenAll(MaintainGroupAsync(calls), SaveRecordAsync(placement));
        using ITimer timer = _host.Time.CreateTimer(_ => Wake(), null, Interval, Interval);
        try
        {
            while (true)
            {
                if (!Replica.IsCatchingUp())
                {
                    Replica.Announce(_runtime.Memberships().Where(members => members.Find(_host.Self) is not null)
                        .SelectMany(members => members.Members.Concat(members.Outgoing)).Select(m => m.Id).Distinct());
                    await TryAsync("create or remove a group of the catalog", Replica.ReconcileChangesAsync)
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

    private async Task MaintainGroupAsync(CatalogCalls calls)
    {
        while (true)
        {
            await Task.Delay(Interval, _host.Time, _stopping).ConfigureAwait(false);
            if (_founder.IsUnfinished)
            {
                await TryAsync("finish founding the catalog", token => _founder.FindAsync(mayFound: true, token))
                    .ConfigureAwait(false);
            }

            await TryAsync("record epoch floors in the catalog", calls.ShareFloorsAsync).ConfigureAwait(false);
        }
    }

    private async Task SaveRecordAsync(HostPlacement placement)
    {
        do
        {
            // A node that stops saves once more.
            await Task.Delay(Interval / 4, _host.Time, _stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_runtime.IsDiskFull)
            {
                await TryAsync("save the catalog", token => Replica.SaveAsync(placement.View.Placement, token))
                    .ConfigureAwait(false);
            }
        }
        while (!_stopping.IsCancellationRequested);
    }

    /// <summary>Runs named background work, and logs its failure.</summary>
    public async Task TryAsync(string work, Func<CancellationToken, Task> run)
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
