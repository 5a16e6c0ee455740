using System.Security.Cryptography;
using System.Text;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>The three nodes of a fixture. The fixture writer compiles this file against an earlier release, so it uses
/// only that release's public API.</summary>
/// <param name="root">The folder that holds the data directories.</param>
/// <param name="day">Days since the fixture was written. The date is fixed so that sessions never expire.</param>
internal sealed class FixtureCluster(string root, double day) : IAsyncDisposable
{
    public const string ManifestName = "manifest.json";
    public const string MachineType = "digest";
    public const string RemovedGroup = "removed";
    public const long FirstLogPosition = 3;
    public static readonly Guid ClusterId = new("0c1d7a52-3b5e-4f60-8a19-5d2e9b7c4f01");
    public static readonly NodeId[] Nodes = [new(1), new(2), new(3)];

    private readonly InMemoryNetwork _network = new();
    private readonly FixedDate _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero).AddDays(day));

    /// <summary>Gets the groups in the hosts' definition. Most replicas of the small ones have no checkpoint;
    /// nodes stagger their first one.</summary>
    public Dictionary<string, GroupKind> Defined { get; } = new()
    {
        ["store"] = GroupKind.KeyValueStore,
        ["log"] = GroupKind.ReplicatedLog,
        ["machine"] = GroupKind.StateMachine,
        ["small-store"] = GroupKind.KeyValueStore,
        ["small-log"] = GroupKind.ReplicatedLog,
        ["small-machine"] = GroupKind.StateMachine,
    };

    public Action<ReplicaHostOptions>? Configure { get; init; }

    /// <summary>Gets the files of each node, if they are not its folder.</summary>
    public Func<int, IFileSystem>? Disks { get; init; }

    public List<ReplicaHost> Hosts { get; } = [];

    public List<DataDirectory> Directories { get; } = [];

    public PhysicalFileSystem FilesOf(NodeId node) => new(Path.Combine(root, $"node{node}"));

    public async Task StartAsync()
    {
        foreach (NodeId node in Nodes)
        {
            ReplicaHostDefinition definition = Define(node);
            Hosts.Add(await ReplicaHost.StartAsync(definition));
            Directories.Add(definition.Directory);
        }

        await Wait.UntilAsync(
            () => !Hosts.Any(host => host.ListGroups().Any(group => group.Status.Raft.Leader.IsNone)));
    }

    /// <summary>Makes a write that is not idempotent, and returns its result as text.</summary>
    public async Task<string> WriteAsync(string group, int number, int bytes, RequestId request = default)
    {
        ReplicaHost host = Hosts[0];
        byte[] value = [.. Enumerable.Range(number, bytes).Select(i => (byte)(i % 251))];
        switch (host.ListGroups().Single(found => found.Status.Name == group).Kind)
        {
            case GroupKind.KeyValueStore:
                KeyValueWriteResult write = await host.KeyValueStore(group).AppendAsync(Key(number), value, request);
                RequireCommitted(write.Outcome);
                return Text(write.Id);
            case GroupKind.ReplicatedLog:
                LogAppendResult append = await host.ReplicatedLog(group).AppendAsync(value, request);
                RequireCommitted(append.Outcome);
                return $"{Text(append.Id)} {append.Position}";
            default:
                StateMachineResult result = await host.StateMachine<DigestMachine>(group).ProposeAsync(value, request);
                RequireCommitted(result.Outcome);
                return $"{Text(result.Id)} {Text(result.Result)}";
        }
    }

    /// <summary>Lists everything that one replica holds, with a line for each key, record and state machine.</summary>
    public static async Task<List<string>> ReadAllAsync(ReplicaHost host)
    {
        List<string> lines = [];
        foreach (GroupDescription group in host.ListGroups())
        {
            string name = group.Status.Name;
            if (group.Kind == GroupKind.KeyValueStore)
            {
                foreach (KeyValueItem item in await host.KeyValueStore(name).ScanAsync(default, default, 1000))
                {
                    lines.Add($"{name} {Convert.ToHexString(item.Key.Span)} {item.Version.Value} {Text(item.Value)}");
                }
            }
            else if (group.Kind == GroupKind.ReplicatedLog)
            {
                await foreach (LogRecord record in host.ReplicatedLog(name).ReadAsync(FirstLogPosition))
                {
                    lines.Add($"{name} {record.Position} {record.Timestamp.Value} {Text(record.Value)}");
                }
            }
            else
            {
                lines.Add($"{name} {await host.StateMachine<DigestMachine>(name).QueryAsync(m => Text(m.Digest))}");
            }
        }

        return lines;
    }

    public static byte[] Key(int number) => Encoding.UTF8.GetBytes($"key-{number}");

    public static void RequireCommitted(WriteOutcome outcome)
    {
        if (outcome != WriteOutcome.Committed)
        {
            throw new InvalidOperationException($"A write ended as {outcome}.");
        }
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(Hosts.Select(host => host.DisposeAsync().AsTask()));

    private static string Text(LogId id) => $"{id.Term.Value}/{id.Index.Value}";

    private static string Text(ReadOnlyMemory<byte> bytes) =>
        $"{bytes.Length}:{Convert.ToHexString(SHA256.HashData(bytes.Span), 0, 8)}";

    private ReplicaHostDefinition Define(NodeId node)
    {
        ReplicaHostDefinition definition = new()
        {
            Options = new ReplicaHostOptions
            {
                ClusterId = ClusterId,
                NodeId = node,
                CheckpointLogBytes = 256 << 10,
                SessionTimeout = TimeSpan.FromDays(30),
                ElectionTimeoutMin = TimeSpan.FromSeconds(1),
                ElectionTimeoutMax = TimeSpan.FromSeconds(2),
                ReadTimeout = TimeSpan.FromMinutes(1),
                WriteTimeout = TimeSpan.FromMinutes(1),
            },
            Directory = DataDirectory.Open(Disks?.Invoke(node.Value) ?? FilesOf(node), ClusterId, node),
            Records = new FasterRecordLogFactory(),
            Transport = _network.CreateTransport(node),
            TimeProvider = _time,
            StateMachineTypes = { [MachineType] = _ => new DigestMachine() },
        };
        foreach ((string name, GroupKind kind) in Defined)
        {
            if (kind == GroupKind.StateMachine)
            {
                definition.StateMachines.Add(name, new DigestMachine());
            }
            else
            {
                (kind == GroupKind.KeyValueStore ? definition.KeyValueStores : definition.ReplicatedLogs).Add(name);
            }
        }

        Configure?.Invoke(definition.Options);
        return definition;
    }

    private sealed class FixedDate(DateTimeOffset start) : TimeProvider
    {
        private readonly long _started = System.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => start + GetElapsedTime(_started);
    }
}

/// <summary>What the release that wrote a fixture read back from it, and the session writes that it made.</summary>
internal sealed record FixtureManifest(
    List<string> Contents, List<SessionWrite> SessionWrites, List<string>? History = null,
    List<string>? Streams = null);

/// <summary>A write whose retry must return the same result and change nothing.</summary>
internal sealed record SessionWrite(string Group, int Number, int Bytes, long Session, string Result);
