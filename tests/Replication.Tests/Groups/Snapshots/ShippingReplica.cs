using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;

namespace Replication.Tests.Groups.Snapshots;

/// <summary>A <see cref="TransferNode"/> with the built-in engine, on a simulated disk that needs no closing.</summary>
internal sealed class ShippingReplica
{
    public const int ChunkBytes = 500;

    private static readonly Term Term = new(3);
    private readonly bool _isRepairable;

    public ShippingReplica(TransferNetwork network, int id, SimulatedDisk? disk = null, bool isRepairable = false)
    {
        _isRepairable = isRepairable;
        Disk = disk ?? new SimulatedDisk((ulong)id);
        OpenEngine();
        Node = network.Add(id, Disk, new SnapshotSettings
        {
            ChunkBytes = ChunkBytes,
            ChunksInFlightMax = 4,
            StepBytes = 4000,
            DiskReserveBytes = 2000,
        });
        (Node.Store, Node.AppliedId) = (Engine.Store, Engine.CheckpointId);
    }

    public SimulatedDisk Disk { get; }

    public TransferNode Node { get; }

    public LsmEngine Engine { get; private set; } = null!;

    public KeyValueStateFiles States => new(Engine, Disk, KeyValueStateKind.Store);

    /// <summary>Writes small and large values to a range of keys, and makes a checkpoint.</summary>
    public ShippingReplica Write(int from, int count)
    {
        for (int key = from; key < from + count; key++)
        {
            Node.AppliedId = new LogId(Term, Node.AppliedId.Index.Next());
            long index = Node.AppliedId.Index.Value;
            byte[] value = new byte[key % 4 == 0 ? 400 : 100];
            new Random((int)index).NextBytes(value);
            Engine.Apply(
                new ApplyContext(Node.AppliedId, new HybridTimestamp(index)),
                [new KeyValueMutation(new[] { (byte)(key >> 8), (byte)key }, value, IsDelete: false)]);
        }

        Engine.Publish();
        Finish(Engine.CaptureCheckpoint(Node.AppliedId, BitConverter.GetBytes(from + count)));
        return this;
    }

    public void SendTo(ShippingReplica other) => Node.SendTo(other.Node.NodeId, Term, new LogIndex(1));

    public void Restart()
    {
        Engine.Dispose();
        OpenEngine();
        Node.Store = Engine.Store;
        Node.Start(Disk);
    }

    public void Install()
    {
        if (Node.Snapshot!.Id.Index > Engine.CheckpointId.Index)
        {
            Finish(States.CaptureInstall(Node.Snapshot.Path, check: null));
        }

        Node.Install();
    }

    public string[] Content()
    {
        using IKeyValueSnapshot state = Engine.CaptureSnapshot();
        return
        [
            $"{Engine.CheckpointId} {Convert.ToHexString(Engine.CheckpointAttachment.Span)}",
            .. state.Scan(default, default).Select(row => Convert.ToHexString([.. row.Key.Span, .. row.Value.Span])),
        ];
    }

    private static void Finish(IBackgroundWork work)
    {
        work.Run();
        work.Completed();
    }

    private void OpenEngine() => Engine = (LsmEngine)new LsmEngineFactory(TableSizes.Tiny)
        .Open(Disk, new SegmentRecordLogFactory(), "state", new() { IsRepairedByOwner = _isRepairable });
}
