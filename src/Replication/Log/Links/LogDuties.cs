using Replication.Groups;
using Replication.Groups.Formats;
using Replication.Groups.Scheduling;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Log.Links;

/// <summary>The format gate of a log, which is all that a log's group does on its own.</summary>
internal sealed class LogDuties(LogStateMachine machine, NodeId node, Func<int> incarnation, long entropy)
    : FormatGate(node), IGroupDuties
{
    public bool HoldsUpgrade { get; init; }

    public override int Format => machine.PublishedHead?.Format ?? GroupFormat.First;

    protected override int AllowedFormat =>
        HoldsUpgrade || machine.LinkEngine is null ? GroupFormat.First : GroupFormat.Upgraded;

    protected override int NextFormat => GroupFormat.Upgraded;

    protected override bool IsNew => machine.LinkEngine is { PublishedTimestamp.Value: 0 };

    protected override bool IsRecovered => (machine.PublishedHead?.Incarnation ?? 1) < incarnation();

    public Instant Run(ReplicaGroup group, TurnContext turn) => Run(group, turn, Leads(group, turn));

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) => default;

    protected override byte[] EntryFor(ReplicaGroup group, TurnContext turn, int format) =>
        new LogUpkeep(incarnation(), entropy) { Upgrades = format == GroupFormat.Upgraded }.ToPayload();
}
