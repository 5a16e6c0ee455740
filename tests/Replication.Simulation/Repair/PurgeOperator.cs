using Replication.Geo.State;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Simulation.Revisions;
using Replication.Simulation.Subjects;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Repair;

/// <summary>Purges groups during the faults, in a store after it has written and deleted a marker. After healing, every
/// node must finish by itself, and no disk may have a marker.</summary>
internal sealed class PurgeOperator(SimulatedCluster cluster)
{
    private const string Rule = "purge";
    private const long Millisecond = 1_000_000;
    private const long StepNanoseconds = 200 * Millisecond;
    private const int MaxFinishSeconds = 180;

    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Purges);
    private readonly Dictionary<NodeProcess, LogStep> _logs = [];
    private readonly List<byte[]> _markers = [];

    private IEnumerable<SimulatedNode> Nodes =>
        cluster.Nodes.Where(node => node.IsAlive && !cluster.Config.IsWitness(node.Number));

    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Purges, 1);
        SimulationConfig config = random.Below(8) switch
        {
            0 => SimulationProfiles.Disks(seed),
            1 => SimulationProfiles.Members(seed),
            2 => SpillProfile.Draw(seed),
            3 => TableFaults.Draw(seed),
            4 or 5 => RevisionProfiles.History(seed),
            _ => PayloadProfile.Draw(seed),
        };
        config = config.Subject == SubjectKind.Log || config.Revisions != RevisionMode.Off
            ? config
            : RevisionProfiles.WithRevisions(config with { HasCustomEngine = false });
        return config with { HasPurges = true };
    }

    public void Step()
    {
        SimulatedCallback.After(cluster, StepNanoseconds, Step);
        foreach (NodeProcess process in cluster.Nodes.Select(node => node.Process).OfType<NodeProcess>())
        {
            LogStep log = _logs.GetValueOrDefault(process) ?? (_logs[process] = new(process));
            SimulatedCallback.After(process, 0, log.Post);
        }

        SimulatedGroup group = cluster.Groups[_random.Below(cluster.Groups.Length)];
        if (!cluster.Workload.IsStopped && _random.Chance(0.06) && group.Leader?.Process is { } leader)
        {
            SimulatedCallback.After(leader, 0, () => _ = PurgeAsync(leader.Replicas[group.Index]));
        }
    }

    public void CheckFinished()
    {
        for (int seconds = 0; cluster.Violation is null && FindUnfinished() is { } problem; seconds++)
        {
            if (seconds == MaxFinishSeconds)
            {
                cluster.Violate(Rule, $"{problem}, {seconds} s after healing");
            }

            cluster.RunUntil(cluster.Now + (1000 * Millisecond));
        }

        if (_markers.Count > 0)
        {
            cluster.Probes.Reached(Probe.PurgedValueSought);
        }
    }

    private static LsmEngine? EngineOf(GroupReplica replica) => replica.Group.Repair?.Engine;

    private string? FindUnfinished() => (
        from node in Nodes
        from replica in node.Process!.Replicas
        where EngineOf(replica)?.PublishedMetadata?.PurgeIndex is > 0 and long index
            && _logs.GetValueOrDefault(node.Process!)?.Purge?.HasPurged(replica.Of.Id, index) != true
        select $"node {node.Number} has not purged {replica.Of.Name}").FirstOrDefault()
        ?? (from node in Nodes
            from path in PathsBelow(node.Disk.Files, "")
            where HasMarker(node.Disk.Files, path)
            select $"node {node.Number} has a deleted value in {path}").FirstOrDefault();

    private static IEnumerable<string> PathsBelow(IFileSystem disk, string folder) => disk.List(folder)
        .Select(name => FilePath.Combine(folder, name))
        .SelectMany(path => disk.List(path).Count > 0 ? PathsBelow(disk, path) : [path]);

    private bool HasMarker(IFileSystem disk, string path)
    {
        try
        {
            using IFile file = disk.Open(path, FileOpenMode.Existing);
            byte[] bytes = new byte[file.Length];
            file.Read(0, bytes);
            return _markers.Exists(marker => bytes.AsSpan().IndexOf(marker) >= 0);
        }
        catch (StorageFailedException)
        {
            // It is an empty directory.
            return false;
        }
    }

    private async Task PurgeAsync(GroupReplica replica)
    {
        try
        {
            byte[]? marker = cluster.Subject is KeyValueSubject && replica.Of.Index == 0
                ? await WriteMarkerAsync(KeyValueSubject.StoreOf(replica.Process.Node)).ConfigureAwait(false)
                : null;
            if (EngineOf(replica)?.PublishedMetadata is not GroupHead { IsGuarded: true } head)
            {
                return;
            }

            cluster.Write($"{replica.Process.Node.Number} purges {replica.Of.Name} through {head.Revision}");
            byte[] purge = new LinkCommand(LinkStep.Purge, head.Geo.Version) { Number = head.Revision }.ToPayload();
            ProposalCompletion completion =
                await new SimulatedGroupClient(replica).ProposeAsync(purge, default).ConfigureAwait(false);
            if (marker is not null && completion.Outcome == WriteOutcome.Committed)
            {
                _markers.Add(marker);
            }
        }
        catch (ReplicationException)
        {
            // A later purge is tried anyway.
        }
        catch (Exception error)
        {
            cluster.Violate("unexpected-error", $"in a purge: {error}", error);
        }
    }

    // The marker is random, so compression leaves it whole. The read makes sure that the head includes the delete.
    private async Task<byte[]> WriteMarkerAsync(KeyValueStore store)
    {
        byte[] marker = [.. Enumerable.Range(0, 12).Select(_ => (byte)_random.Between('A', 'Z'))];
        byte[] key = [.. "purged"u8, .. marker];
        byte[] value = [.. marker, .. new byte[_random.Below(cluster.Config.PaddingBytes + 1)]];
        await store.PutAsync(key, value).ConfigureAwait(false);
        await store.DeleteAsync(key).ConfigureAwait(false);
        await store.GetAsync(key, ReadConsistency.Linearizable).ConfigureAwait(false);
        return marker;
    }

    // Takes the place of a host's background thread.
    private sealed class LogStep(NodeProcess process)
    {
        private bool _isPosted;

        public LogPurge? Purge { get; private set; }

        public void Post()
        {
            if (!_isPosted)
            {
                _isPosted = true;
                process.Executor.Turn.Compactions.Post(new Item(this, process));
            }
        }

        private void Run()
        {
            SimulatedNode node = process.Node;
            Purge ??= new(process.Log, node.Cluster.Encryption.FilesOf(node), [process.Home], ListMarks, 0);
            Purge.Hasten();
            Purge.Run(node.Clock.Now(node.Cluster.Now));
        }

        private IEnumerable<KeyValuePair<GroupId, long>> ListMarks() =>
            from replica in process.Replicas
            let mark = LogPurge.MarkOf(replica.Group, EngineOf(replica)?.Store)
            where mark is not null
            select KeyValuePair.Create(replica.Of.Id, mark.Value);

        private sealed class Item(LogStep owner, NodeProcess process) : BackgroundItem(process.Home)
        {
            protected override string Name => "Purging the log";

            protected override void Work() => owner.Run();

            protected override void Completed(GroupExecutor executor) => owner._isPosted = false;
        }
    }
}
