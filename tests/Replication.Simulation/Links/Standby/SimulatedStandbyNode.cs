using System.Text;
using System.Text.Json;
using Replication.Cluster.Standby;
using Replication.Cluster.Standby.Shell;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>What a node knows of its catalog.</summary>
internal sealed record CatalogCopy(long Revision, StandbyRecord? Record, ListedStore[] Stores)
{
    public ScratchState Scratch { get; init; } = ScratchState.None;
}

/// <summary>One process of a site, as its production agent sees it. The first group stands in for the catalog: it
/// is a store with a key for the record, and one for each store that was created later.</summary>
internal sealed class SimulatedStandbyNode : IStandbyNode
{
    private const string RecordKey = "record";
    private const string VersionKey = "version";
    private const string StorePrefix = "store/";

    private readonly StandbySite _site;
    private readonly GroupReplica _replica;
    private readonly List<(SimulatedGroup Of, LinkedGroup Links)> _groups = [];
    private SiteNode? _catalog;

    public SimulatedStandbyNode(StandbySite site, GroupReplica replica, LinkEnvironment environment, CatalogCopy saved)
    {
        (_site, _replica, Copy) = (site, replica, saved);
        Environment = environment with { Cluster = new() };
        Catalog = new SimulatedGroupClient(replica);
        Scratch = new(site, this);
        Agent = new(this);
    }

    public StandbyAgent Agent { get; }

    public NodeProcess Process => _replica.Process;

    public CatalogCopy Copy { get; private set; }

    public NodeId Id => new(Process.Node.Number);

    public LinkEnvironment Environment { get; }

    public GroupClient Catalog { get; }

    public StandbyRecord? Record => Copy.Record;

    public SimulatedKeptCatalog Scratch { get; }

    public IKeptCatalog Kept => Scratch;

    // Every group runs from the start, but an agent sees only those that are listed.
    public IEnumerable<LinkedGroup> Listed => _groups
        .Where(group => group.Of.IsScratch ? ListsScratch(group.Of.Index) : Lists(group.Of.Name))
        .Select(group => group.Links);

    public IEnumerable<LinkedGroup> Groups
    {
        get
        {
            Scans++;
            return Listed;
        }
    }

    /// <summary>Gets how often the agent has gone over all groups.</summary>
    public int Scans { get; private set; }

    /// <summary>Gets or sets stores that are listed but not simulated, to make a cluster look large.</summary>
    public ListedStore[] Padding { get; set; } = [];

    public ListedStore[] Stores => Padding is [] ? Copy.Stores : [.. Copy.Stores, .. Padding];

    public IEnumerable<NodeId> Peers => _site.Running.Where(node => node != this).Select(node => node.Id);

    public NodeList Addresses => new([.. _site.Site.Address.Endpoints], []);

    public bool IsFull => false;

    public static TxnCondition IsNext(string key, long version) =>
        version == 1 ? TxnCondition.Absent(key) : TxnCondition.Value(key, TxnComparison.Equal, $"{version - 1}");

    public bool ListsScratch(int group) => Copy.Scratch.Current is int at && _site.Scratch[at].Index == group;

    public bool Lists(string store) => Array.Exists(Stores, each => each.Name == store);

    public void Add(GroupReplica replica, SiteNode node)
    {
        if (replica != _replica)
        {
            _groups.Add((replica.Of, node.Links));
            return;
        }

        _catalog = node;
        node.Machine.Published += ReadCatalog;
        _ = Environment.Spawn(() => Agent.RunAsync(CancellationToken.None));
    }

    public async ValueTask CatchUpAsync(CancellationToken cancellationToken)
    {
        await Catalog.ReadIndexAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        ReadCatalog();
    }

    public ValueTask<bool> TrySetAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (record.Promotion is { } promotion)
        {
            _site.DecidedAt.TryAdd((record.Epoch, promotion.Rpo), Process.Node.Cluster.Now);
        }

        return CommitAsync(record, [], [], cancellationToken);
    }

    /// <summary>Commits a change together with a record, if one is given and the current one has the version before.
    /// </summary>
    public ValueTask<bool> CommitAsync(
        StandbyRecord? record, TxnCondition[] conditions, TxnOperation[] changes, CancellationToken cancellationToken)
    {
        if (record is not null)
        {
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(record, StandbyJson.Default.StandbyRecord);
            conditions = [.. conditions, IsNext(VersionKey, record.Version)];
            changes =
                [.. changes, TxnOperation.Put(VersionKey, $"{record.Version}"), TxnOperation.Put(RecordKey, json)];
        }

        return CommitAsync(new KeyValueTransaction().If(conditions).Then(changes), cancellationToken);
    }

    public string? RefusalOf(ListedStore store) => null;

    public Task CreateAsync(ListedStore store, CancellationToken cancellationToken) =>
        store.Name == SimulatedGroup.ScratchStore
            ? Scratch.CreateAsync(cancellationToken)
            : CommitAsync(null, [], [TxnOperation.Put(StorePrefix + store.Name, "")], cancellationToken).AsTask();

    public async ValueTask<ReadOnlyMemory<byte>> AskAsync(
        NodeId node, ReadOnlyMemory<byte> request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        TaskCompletionSource<byte[]> reply = new();
        if (_site.Running.FirstOrDefault(each => each.Id == node) is { } server)
        {
            _site.Send(this, server, () => _ = server.Environment.Spawn(async () =>
            {
                byte[] bytes = await server.Agent.ServeNodeAsync(request, cancellationToken).ConfigureAwait(false);
                _site.Send(server, this, () => reply.SetResult(bytes));
            }));
        }

        await Catalog.WaitAsync(reply.Task, timeout, cancellationToken).ConfigureAwait(false);
        return reply.Task.IsCompleted
            ? await reply.Task.ConfigureAwait(false)
            : throw new QuorumUnavailableException($"Node {node} did not reply.", RejectReason.NoQuorum, node);
    }

    private async ValueTask<bool> CommitAsync(KeyValueTransaction change, CancellationToken cancellationToken)
    {
        TransactionResult result =
            await _catalog!.Store.TryCommitAsync(change, new(), cancellationToken).ConfigureAwait(false);
        if (result.Outcome != WriteOutcome.Committed)
        {
            throw new QuorumUnavailableException(
                $"The catalog could not commit ({result.Outcome}).", RejectReason.NoQuorum, result.Leader);
        }

        await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        return result.Succeeded;
    }

    private void ReadCatalog()
    {
        if (_catalog!.Head is not { } head || head.Revision <= Copy.Revision)
        {
            return;
        }

        long reads = _replica.TableReads;
        (StandbyRecord? record, ListedStore[] stores) = (Record, Copy.Stores);
        ScratchState scratch = Copy.Scratch;
        using var state = (EngineSnapshot)_catalog.Machine.RevisionEngine!.CaptureSnapshot();
        foreach (Row row in state.Rows(KeySpace.User, default, default))
        {
            string key = Encoding.UTF8.GetString(row.Key.Span);
            if (key == RecordKey && row.Revisions.Mod > Copy.Revision)
            {
                record = JsonSerializer.Deserialize(state.RecordOf(row).Value.Span, StandbyJson.Default.StandbyRecord);
            }
            else if (key == SimulatedKeptCatalog.Key && row.Revisions.Mod > Copy.Revision)
            {
                scratch = JsonSerializer.Deserialize<ScratchState>(state.RecordOf(row).Value.Span)!;
                ListedStore listing = StandbySite.ListingOf(SimulatedGroup.ScratchStore);
                stores = scratch.IsListed ? [.. stores.Union([listing])] : [.. stores.Except([listing])];
            }
            else if (key.StartsWith(StorePrefix, StringComparison.Ordinal) && !Lists(key[StorePrefix.Length..]))
            {
                stores = [.. stores, StandbySite.ListingOf(key[StorePrefix.Length..])];
            }
        }

        _replica.Process.OracleReads += _replica.TableReads - reads;
        Copy = new(head.Revision, record, stores) { Scratch = scratch };
        _site.Applied(this);
        Agent.Refresh();
    }
}
