using System.Buffers;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Shipping;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>A state machine whose commands and results an oracle sees; between the group and the client
/// sessions.</summary>
internal sealed class ObservedMachine(ICheckpointedStateMachine machine, GroupReplica replica)
    : ICheckpointedStateMachine
{
    private readonly ArrayBufferWriter<byte> _result = new();
    private readonly LsmEngine? _engine = (machine.Compaction as EngineCompaction)?.Engine;

    public LogId CheckpointId => machine.CheckpointId;

    public ReadOnlyMemory<byte> CheckpointAttachment => machine.CheckpointAttachment;

    public DropGrant? Grant => machine.Grant;

    public WriteBasis WriteBasis => machine.WriteBasis;

    public long LastResentIndex => machine.LastResentIndex;

    public long RecentWriteBytes => machine.RecentWriteBytes;

    public long UnwrittenBytes => machine.UnwrittenBytes;

    public long ReplayBytes => machine.ReplayBytes;

    public ICommandMerger? Merger => machine.Merger;

    public long CheckpointBytes => machine.CheckpointBytes;

    public bool HasIndex => machine.HasIndex;

    // Where the scenario has a key quota, the first two nodes stand for an engine with keys in memory.
    public bool HasKeysOnDisk =>
        machine.HasKeysOnDisk && replica.Process.Node is not { Cluster.Config.IndexBytesMax: > 0, Number: <= 2 };

    public long IndexBytes => machine.IndexBytes;

    public bool HasReclaimableSpace => machine.HasReclaimableSpace;

    public IMachineCompaction? Compaction => machine.Compaction;

    public PendingCleanup Cleanup => machine.Cleanup;

    public bool ShouldPublish => machine.ShouldPublish;

    public bool AddsData(ReadOnlyMemory<byte> command) => machine.AddsData(command);

    public bool AddsKeys(ReadOnlyMemory<byte> command) => machine.AddsKeys(command);

    public bool ReadsDisk(ReadOnlyMemory<byte> command) => machine.ReadsDisk(command);

    public bool CanApply(ReadOnlyMemory<byte> command) => machine.CanApply(command);

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
        Apply(context, command.ToArray().AsMemory(), result);

    public void Apply(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        SimulatedNode node = replica.Process.Node;
        ClusterOracle oracle = replica.Of.Oracle;
        if (replica.Worker.IsRunning)
        {
            node.Cluster.Probes.Reached(replica.IsUserCode ? Probe.UserCodeOffloaded : Probe.DiskReadOffloaded);
        }
        else if (replica.IsUserCode || machine.ReadsDisk(command))
        {
            oracle.Violate("executor-blocked", $"node {node.Number} applies {context.Id} on its executor");
        }

        // A leader proposes these itself.
        if (command.Span.SequenceEqual(machine.Cleanup.Payload))
        {
            oracle.Proposals.Proposed(StateHash.Of(command.Span));
            node.Cluster.Probes.Reached(Probe.TrimContinuedByLeader);
        }

        NoteStoreCommand(context, command);
        NoteLogCommand(command);
        _result.ResetWrittenCount();
        (long? spills, LogId? published) = (_engine?.Limiter.Spills, _engine?.Published.Current.Id);
        machine.Apply(context, command, _result);
        if (_engine?.Limiter.Spills != spills)
        {
            CheckSpill(context.Id, published);
        }

        if (StampHeader.LengthIn(command.Span) > 0)
        {
            CheckHistory(context.Id, new(command.Span));
        }
        else if (command.Span is [CommandEnvelope.RecordedFormat, not (byte)CommandKind.ChainedCommand, ..])
        {
            oracle.Proposals.Proposed(StateHash.Of(command.Span));
            node.Cluster.Repairs.Drops?.Applied(context.Id.Index, machine.Grant);
        }

        oracle.Applied(node.Number, context.Id, context.Timestamp, command.Span, _result.WrittenSpan);
        node.Cluster.Workload.Applied(replica.Of, context, command.Span, _result.WrittenSpan);
        result.Write(_result.WrittenSpan);
    }

    public void Publish() => machine.Publish();

    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment) =>
        machine.CaptureCheckpoint(id, attachment);

    public IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes)
    {
        replica.Process.Node.Cluster.Probes.Reached(Probe.LogicalSnapshotExported);
        return machine.CaptureExport(id, attachment, path, reserveBytes);
    }

    public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null)
    {
        SimulatedNode node = replica.Process.Node;
        if (node.Disk.Files.List(FilePath.Parent(path)).Any(StagedFiles.IsStaged))
        {
            node.Cluster.Probes.Reached(Probe.ShippedFilesInstalled);
        }

        return machine.CaptureInstall(path, check);
    }

    public void Dispose() => machine.Dispose();

    private void CheckHistory(LogId entry, StampHeader stamps)
    {
        if (_result.WrittenSpan[0] < (byte)CommandResultCode.Repeated && (stamps.IsResent || !stamps.Basis.IsNone)
            && stamps.Basis.History != replica.Subject.Machine.AppliedHistory)
        {
            replica.Of.Oracle.Violate("stamp-history", $"entry {entry} executes a write of another history");
        }
    }

    // Simulated readers never run within an entry, so they would not notice an early publication.
    private void CheckSpill(LogId entry, LogId? publishedBefore)
    {
        SimulatedNode node = replica.Process.Node;
        node.Cluster.Probes.Reached(Probe.EntrySpilled);
        if (!replica.Worker.IsRunning)
        {
            replica.Of.Oracle.Violate("executor-blocked", $"node {node.Number} spills {entry} on its executor");
        }

        if (_engine!.Published.Current.Id != publishedBefore)
        {
            replica.Of.Oracle.Violate("half-entry", $"node {node.Number} has published a part of entry {entry}");
        }
    }

    private void NoteLogCommand(ReadOnlyMemory<byte> payload)
    {
        // A leader proposes these itself.
        if (replica.Subject.LogDuties is not null
            && CommandEnvelope.TryRead(payload, out _, out ReadOnlyMemory<byte> body)
            && (LogUpkeep.TryRead(body.Span) is not null
                || (LogControl.IsOne(body.Span) && LogControl.TryRead(body.Span)?.Kind == LogCommandKind.Retain)))
        {
            replica.Of.Oracle.Proposals.Proposed(StateHash.Of(payload.Span));
        }
    }

    private void NoteStoreCommand(in ApplyContext context, ReadOnlyMemory<byte> payload)
    {
        if (replica.Subject.Duties is null || !CommandEnvelope.TryRead(payload, out _, out ReadOnlyMemory<byte> body))
        {
            return;
        }

        bool isKnown = StoreCommand.TryRead(body, out StoreCommand command);
        if (!isKnown || command.GateFormat == 0)
        {
            replica.Process.Node.Cluster.Upgrade.CommandApplied(replica, context.Id);
        }

        if (!isKnown)
        {
            return;
        }

        // A leader proposes these itself.
        if (command.GateFormat > 0 || command.Kind is StoreCommandKind.Retain or StoreCommandKind.Expire
            or StoreCommandKind.AdvanceLeaseClock or StoreCommandKind.TimedTick)
        {
            replica.Of.Oracle.Proposals.Proposed(StateHash.Of(payload.Span));
        }

        if (command.GateFormat > 0)
        {
            replica.Process.Node.Cluster.Upgrade.GateApplied(command.Kind);
        }
        else if (command.Kind == StoreCommandKind.MergedPuts)
        {
            replica.Process.Node.Cluster.Probes.Reached(Probe.RevisionedPutsMerged);
        }
        else if (command.Kind == StoreCommandKind.TimedTick && replica.Process.Node is { Clock.HasJumped: false } node
            && node.Clock.Utc(node.Cluster.Now) - context.Timestamp.UnixMilliseconds > TimedTick.MinDowntimeInTerm)
        {
            node.Cluster.Probes.Reached(Probe.TickAppliedAfterOutage);
        }
    }
}
