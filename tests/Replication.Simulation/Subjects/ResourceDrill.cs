using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Subjects;

/// <summary>Drives a healed store to its memory and disk limits and back, and checks each response.</summary>
/// <remarks>During faults a leader may not know the limits of its members, so almost any response is legal. After
/// healing only one is, whatever state the faults have left.</remarks>
internal sealed class ResourceDrill(SimulatedCluster cluster)
{
    private const long Second = 1_000_000_000;
    private const int AttemptsMax = 30;
    private const long ReserveBytes = DrillSettings.ReserveBytes;
    private const long RoomyBytes = 1L << 40;
    private const int KeyIndexBytesMax = 128;
    private const int MinCacheBytesForFilters = 8 << 10;
    private readonly byte[] _value = new byte[6_000];

    private SimulatedGroup Group => cluster.Groups[0];

    private IEnumerable<SimulatedNode> DataNodes => cluster.Nodes.Where(node => !cluster.Config.IsWitness(node.Number));

    private long IndexBytes => DataNodes.Max(node => node.Process!.Replicas[0].Subject.Machine.IndexBytes);

    /// <summary>Runs the steps, up to the first violation.</summary>
    public void Run()
    {
        // Values that compress would take no space to reclaim.
        new RandomStream(cluster.Config.Seed, RandomPurpose.Knobs).Fill(_value);
        Action[] steps = [FillMemory, DeleteOnFullDisks, AwaitReclaimedSpace, ExhaustFollower];
        foreach (Action step in steps.TakeWhile(_ => cluster.Violation is null))
        {
            step();
        }
    }

    private static byte[] Key(int number) => BitConverter.GetBytes(number);

    private void FillMemory()
    {
        const string Rule = "memory-quota";
        AwaitReports();
        Expect(Rule, "deleting all keys", Write(DeleteAll()), RejectReason.None);
        AwaitReports();
        long quota = cluster.Config.IndexBytesMax;
        RejectReason reason = RejectReason.None;
        bool mayPass = false;
        for (int key = 0; reason == RejectReason.None && IndexBytes < quota + KeyIndexBytesMax; key++)
        {
            mayPass = LeaderLacksFilter(key);
            reason = Put(key);
        }

        bool hasPassed = mayPass && reason == RejectReason.None;
        Expect(Rule, $"a new key at {IndexBytes} of {quota} bytes", reason,
            IndexBytes < quota || hasPassed ? RejectReason.None : RejectReason.MemoryFull);
        if (Group.Leader is { } leader && cluster.Config.IndexBytesMaxOf(leader.Number) > quota)
        {
            cluster.Probes.Reached(Probe.QuotaOfFollowerEnforced);
        }

        Expect(Rule, "an overwrite at the quota", Put(0), RejectReason.None);
        KeyValueBatch deletes = new KeyValueBatch().Delete(Key(0)).Delete(Key(1)).Delete(Key(2));
        Expect(Rule, "a delete at the quota", Write(deletes), RejectReason.None);
        Expect(Rule, "a new key after deletes", Put(0), RejectReason.None);
    }

    // A leader admits a key that it cannot look up in memory, and relies on caching the table's filter for the next
    // one. A real cache has megabytes, but a simulated one may be too small for any filter.
    private bool LeaderLacksFilter(int key) => cluster.Config.ValueCacheBytesMax < MinCacheBytesForFilters
        && Group.Leader is { } leader && KeyValueSubject.NeedsDisk(leader, Key(key));

    private void DeleteOnFullDisks()
    {
        const string Rule = "disk-reserve";
        AwaitReports();

        // Old segments may still be freed, so the free space is held down during the wait.
        for (int i = 0; i < 100; i++)
        {
            LeaveRoom(cluster.Nodes, ReserveBytes * 3 / 4);
            cluster.RunUntil(cluster.Now + (Second / 10));
        }

        Expect(Rule, "a put below the reserve", Put(0), RejectReason.DiskFull);
        Expect(Rule, "a delete below the reserve", Write(DeleteAll()), RejectReason.None);
        cluster.Probes.Reached(Probe.DeleteAtDiskFull);
        LeaveRoom(cluster.Nodes, RoomyBytes);
        AwaitReports();
        Expect(Rule, "a put after space was freed", Put(0), RejectReason.None);
    }

    private void AwaitReclaimedSpace()
    {
        const long BytesMax = 8 << DrillSettings.SegmentBits;
        long Largest() => DataNodes.Max(node => node.Disk.EngineBytesIn(Group.Directory));
        for (int seconds = 0; seconds < 120 && Largest() > BytesMax; seconds++)
        {
            cluster.RunUntil(cluster.Now + Second);
        }

        if (Largest() > BytesMax)
        {
            cluster.Violate("space-reclaimed", $"an idle store of one key still takes {Largest()} bytes");
        }

        cluster.Probes.Reached(Probe.SpaceReclaimed);
    }

    private void ExhaustFollower()
    {
        const long Room = ReserveBytes / 8;
        SimulationConfig config = cluster.Config;

        // The others must be able to commit and acknowledge without it.
        if (config is not { Nodes: >= 3, Witnesses: 0, NamedRegions: 0 })
        {
            return;
        }

        SimulatedNode follower = cluster.Nodes.First(node => !node.IsLeader);
        int boots = follower.Boots;
        for (int i = 0; i < 3; i++)
        {
            LeaveRoom([follower], Room);
            AwaitReports();
        }

        for (int key = 0; key * _value.Length < Room; key++)
        {
            Expect("disk-floor", "a put with one full follower", Put(key), RejectReason.None);
        }

        AwaitReports();
        if (follower.Boots != boots)
        {
            cluster.Violate("disk-floor", $"node {follower.Number} filled its disk and stopped");
        }

        cluster.Probes.Reached(Probe.FollowerAtDiskFloor);
    }

    private static void LeaveRoom(IEnumerable<SimulatedNode> nodes, long bytes)
    {
        foreach (SimulatedNode node in nodes)
        {
            node.Disk.LeaveRoom(bytes);
        }
    }

    // Nodes measure their free space once a second, and then report it.
    private void AwaitReports() => cluster.RunUntil(cluster.Now + (3 * Second));

    private KeyValueBatch DeleteAll() => DataNodes.SelectMany(KeyValueSubject.KeysOf).DistinctBy(Convert.ToHexString)
        .Aggregate(new KeyValueBatch().Delete(Key(0)), (batch, key) => batch.Delete(key));

    private RejectReason Put(int key) => Write(new KeyValueBatch().Put(Key(key), _value));

    // Retries until the write commits or meets a limit; leadership may still move.
    private RejectReason Write(KeyValueBatch batch)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            if (Group.Leader is { } leader && Await(KeyValueSubject.StoreOf(leader).TryWriteAsync(batch)) is { } result
                && result is { Outcome: WriteOutcome.Committed }
                    or { Reason: RejectReason.MemoryFull or RejectReason.DiskFull })
            {
                return result.Reason;
            }

            cluster.RunUntil(cluster.Now + Second);
        }

        return RejectReason.NoQuorum;
    }

    private KeyValueWriteResult? Await(ValueTask<KeyValueWriteResult> write) =>
        cluster.RunUntil(cluster.Now + (30 * Second), () => write.IsCompleted) ? write.Result : null;

    private void Expect(string rule, string what, RejectReason actual, RejectReason expected)
    {
        if (actual != expected)
        {
            cluster.Violate(rule, $"{what} ended with reject reason {actual} instead of {expected}");
        }
    }
}
