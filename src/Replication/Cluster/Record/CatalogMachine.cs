using System.Buffers;
using MessagePack;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Cluster.Record;

/// <summary>The state machine of the catalog's Raft group.</summary>
internal sealed class CatalogMachine : IStateMachine
{
    private volatile CatalogState _state = CatalogState.Empty;
    private volatile PlacementState _placement = PlacementState.Empty;

    /// <summary>Gets the applied changes. Thread-safe.</summary>
    public CatalogState State => _state;

    /// <summary>Gets where the placed groups are. Thread-safe.</summary>
    public PlacementState Placement => _placement;

    /// <summary>Gets or sets what is called after each change. It must not block.</summary>
    public Action? Changed { get; set; }

    /// <summary>Tells whether a command may create a group. Others are admitted on a full disk, as they free space.
    /// </summary>
    public static bool AddsData(ReadOnlyMemory<byte> command)
    {
        try
        {
            return CatalogCodec.ReadChanges(command)
                .Any(change => !change.Group.IsRemoved && change.Source < GroupSource.Update);
        }
        catch (Exception e) when (e is NewerFormatException or MessagePackSerializationException)
        {
            return true;
        }
    }

    /// <summary>Encodes placement commands as one command of the catalog.</summary>
    public static byte[] CommandOf(IReadOnlyList<PlacementCommand> commands) =>
        CatalogCodec.WriteChanges([], PlacementCodec.WriteCommands(commands));

    /// <summary>Encodes the first snapshot of a restored catalog. Placed groups start on their founders.</summary>
    public static byte[] Seed(IReadOnlyList<CatalogChange> changes) =>
        SnapshotOf(changes, changes.Aggregate(PlacementState.Empty, PlacementAfter));

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        result.Write([(byte)Apply(command.ToArray())]);
        Changed?.Invoke();
    }

    public CatalogVerdict Apply(ReadOnlyMemory<byte> command)
    {
        CatalogChange[] changes = CatalogCodec.ReadChanges(command, out ReadOnlyMemory<byte> placement);
        if (placement.IsEmpty)
        {
            return ExecuteAll(changes);
        }

        PlacementCommand[] commands = PlacementCodec.ReadCommands(placement);
        if (commands is [AdoptKnownState known])
        {
            (_placement, _state) = (known.State, _state.WithPage(known.From, changes));
            return CatalogVerdict.Accepted;
        }

        PlacementState before = _placement;
        PlacementState after = commands.Aggregate(before, (state, each) => state.Apply(each));
        if (changes is [{ Source: GroupSource.Rename }, ..])
        {
            // Renames take effect only together with their standby record.
            return after.Version > before.Version ? ExecuteAll(changes, after) : CatalogVerdict.Obsolete;
        }

        _placement = after;
        return after.Version > before.Version ? CatalogVerdict.Accepted : CatalogVerdict.Obsolete;
    }

    public CatalogVerdict Execute(CatalogChange change) => ExecuteAll([change]);

    /// <summary>Makes all of the changes, or none.</summary>
    /// <param name="changes">The changes.</param>
    /// <param name="start">The placement that they start from; null for the current one.</param>
    public CatalogVerdict ExecuteAll(IReadOnlyList<CatalogChange> changes, PlacementState? start = null)
    {
        (CatalogState state, PlacementState placement) = (_state, start ?? _placement);
        foreach (CatalogChange change in changes)
        {
            if (change.Source == GroupSource.Update)
            {
                if (ReplicaUpdate.Apply(state, placement, change) is not { } updated)
                {
                    return CatalogVerdict.Obsolete;
                }

                (state, placement) = (state.With(change), updated);
                continue;
            }

            CatalogVerdict verdict = change.Replicas > 0 && placement.Draining.Overlaps(NodesOf(change))
                ? CatalogVerdict.Obsolete
                : IsOnRemovedNode(placement, change) ? CatalogVerdict.Obsolete : state.Judge(change);
            if (verdict != CatalogVerdict.Accepted)
            {
                return verdict;
            }

            (state, placement) = (state.With(change), PlacementAfter(placement, change));
            placement = change.Source == GroupSource.Rename ? placement : RosterAfter(state, placement, change);
        }

        (_placement, _state) = (placement, state);
        return CatalogVerdict.Accepted;
    }

    public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(_state, _placement);

    public void RestoreSnapshot(Stream source)
    {
        using MemoryStream bytes = new();
        source.CopyTo(bytes);
        CatalogChange[] changes = CatalogCodec.ReadChanges(bytes.ToArray(), out ReadOnlyMemory<byte> placement);
        _placement = placement.IsEmpty ? PlacementState.Empty : PlacementCodec.ReadState(placement);
        _state = CatalogState.Empty.WithPage(0, changes);
        Changed?.Invoke();
    }

    private static NodeId[] NodesOf(CatalogChange change) => [.. change.Group.Founders!.Members.Select(m => m.Id)];

    private static PlacementState PlacementAfter(PlacementState placement, CatalogChange change) => change switch
    {
        { Group.IsRemoved: true } => placement.Remove(change.Group.Id),
        { Source: GroupSource.Rename } => placement.Rename(change.Group.Id, change.Group.Name),
        { Replicas: > 0 } => placement.Add(new(change.Group.Id, change.Group.Name, change.Replicas, NodesOf(change))),
        _ => placement,
    };

    private static bool IsOnRemovedNode(PlacementState placement, CatalogChange change) =>
        (change.Group.IsFromCatalog ? change.Group.Founders : change.Seed) is { } first
        && !placement.Roster.Admits(first);

    private static PlacementState RosterAfter(CatalogState state, PlacementState placement, CatalogChange change)
    {
        if (!state.HasRecord)
        {
            return placement;
        }

        Roster roster = !placement.HasRecord
            ? state.Groups.Values.Concat(state.Local.Values)
                .Aggregate(Roster.Of(change.Seed!) with { Incarnation = change.Incarnation }, Add)
            : change.Group.IsRemoved ? placement.Roster.Remove(change.Group.Id)
            : Add(placement.Roster, change);
        return ReferenceEquals(roster, placement.Roster) && placement.Level == state.Level
            ? placement
            : placement with { Version = placement.Version + 1, Level = state.Level, Roster = roster };

        Roster Add(Roster before, CatalogChange each) => each.Replicas > 0 || each.Source == GroupSource.PerNode
            ? before
            : before.Add(new UnplacedGroup(each.Group.Id, each.Group.Name, change.Pinned.Contains(each.Group.Id))
            {
                // An adopted group may have changed its members since it began.
                Members = (placement.HasRecord && change.Pinned.Count == 0 ? each.Seed ?? each.Group.Founders : null)
                    ?? Membership.None,
            });
    }

    public static byte[] SnapshotOf(IReadOnlyList<CatalogChange> changes, PlacementState placement) =>
        CatalogCodec.WriteChanges(changes, placement.Version > 0 ? PlacementCodec.WriteState(placement) : []);

    private sealed class Snapshot(CatalogState state, PlacementState placement) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) => destination.Write(SnapshotOf(state.Changes, placement));

        public void Dispose()
        {
        }
    }
}
