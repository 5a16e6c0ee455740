using System.Diagnostics.Metrics;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Hosting;

/// <summary>A single real host with small tables and no cache, whose compaction a test can intercept.</summary>
internal sealed class SmallTableNode : IKeyValueEngineFactory, IAsyncDisposable
{
    public const string StoreName = "orders";
    public const string LogName = "audit";

    private static readonly LsmEngineFactory Engines = new(
        new TableSizes { TableBytes = 32 << 10, InlineBytes = 0, TopRuns = 2, Compresses = false });

    private readonly Guid _cluster = Guid.NewGuid();
    private readonly MeterListener _listener = new();
    private readonly Dictionary<string, long> _measured = [];

    private SmallTableNode()
    {
        Files = new(Disk, call =>
        {
            if (Thread.CurrentThread.Name == "replication worker" && call.StartsWith("sync", StringComparison.Ordinal)
                && call.EndsWith(TableFolder.Extension, StringComparison.Ordinal))
            {
                CompactionSyncs?.Invoke();
            }
        });
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Tags?.Contains(new(MetricNames.ClusterId, _cluster.ToString())) == true)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, _, _) =>
        {
            lock (_measured)
            {
                _measured[instrument.Name] = Math.Max(_measured.GetValueOrDefault(instrument.Name), value);
            }
        });
        _listener.Start();
    }

    public InMemoryFileSystem Disk { get; } = new();

    public InterceptingFileSystem Files { get; }

    public Action? CompactionSyncs { get; set; }

    public ReplicaHost Host { get; private set; } = null!;

    public KeyValueStore Store => Host.KeyValueStore(StoreName);

    public static async Task<SmallTableNode> StartAsync(bool continuesInline = false)
    {
        SmallTableNode node = new();
        DataDirectory.Initialize(node.Disk, node._cluster, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        await node.OpenAsync(continuesInline);
        await node.Host.CreateGroupAsync(new(StoreName, GroupKind.KeyValueStore));
        await Wait.UntilAsync(() => node.Store.Replica.Head is { IsUpgraded: true });
        return node;
    }

    public async Task OpenAsync(bool continuesInline = false)
    {
        Host = await new TestCluster
        {
            Id = _cluster,
            Engines = this,
            Configure = options =>
            {
                (options.CheckpointLogBytes, options.StoreDefaults.MaxHistoryBytes) = (64 << 10, 256 << 10);
                options.WriteTimeout = options.ReadTimeout = Patience;
                options.AllowSynchronousContinuations = continuesInline;
            },
            Define = node => node.KeyValueStores.Clear(),
        }.StartNodeAsync(1, Files);
        await Wait.UntilAsync(() => Host.Groups.All(group => Host.Status(group).Raft.Role == RaftRole.Leader));
    }

    public LsmEngine EngineOf(string group) => (LsmEngine)Host.FindGroup(group)!.Engine!;

    public int FilesOf(string group) => Disk.List(EngineOf(group).Store.Folder.Directory).Count;

    /// <summary>Gets the highest value that an instrument has reported.</summary>
    public long Measure(string instrument)
    {
        _listener.RecordObservableInstruments();
        lock (_measured)
        {
            return _measured.GetValueOrDefault(instrument);
        }
    }

    public IKeyValueEngine Open(
        IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) => Engines.Open(
            files, records, directory, new() { ValueCacheBytesMax = 16, DiskReserveBytes = options.DiskReserveBytes });

    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        return Host.DisposeAsync();
    }
}
