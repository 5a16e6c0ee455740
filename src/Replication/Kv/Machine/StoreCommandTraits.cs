using Replication.Cluster.Levels;

namespace Replication.Kv.Machine;

/// <summary>How a store treats one kind of command.</summary>
/// <param name="IsWrite">Whether it changes keys or leases on behalf of this cluster, so a standby refuses it.</param>
/// <param name="MayTakeLong">Whether applying it may block.</param>
/// <param name="NeedsUpgrade">Whether release 0.2 lacks it, so it is written in format 4.</param>
internal readonly record struct StoreCommandTraits(bool IsWrite, bool MayTakeLong, bool NeedsUpgrade)
{
    private static readonly StoreCommandTraits[] ByKind =
    [
        .. Enumerable.Range(0, byte.MaxValue + 1).Select(number => (StoreCommandKind)number)
            .Select(kind => Enum.IsDefined(kind) ? OfDefined(kind) : OfUndefined(kind)),
    ];

    /// <summary>Gets the format in which it is written if release 0.3 lacks it too.</summary>
    public byte? LaterFormat { get; init; }

    public static StoreCommandTraits Of(StoreCommandKind kind) => ByKind[(byte)kind];

    // Kind 0 is malformed. Any other comes from a newer release.
    private static StoreCommandTraits OfUndefined(StoreCommandKind kind) =>
        kind == 0 ? default : new(IsWrite: false, MayTakeLong: true, NeedsUpgrade: true);

#pragma warning disable CS8524 // Without a default arm, a new kind does not compile until it is listed.
    private static StoreCommandTraits OfDefined(StoreCommandKind kind) => kind switch
    {
        StoreCommandKind.Batch or StoreCommandKind.MergedPuts or StoreCommandKind.Transaction
            or StoreCommandKind.Grant or StoreCommandKind.KeepAlive =>
            new(IsWrite: true, MayTakeLong: false, NeedsUpgrade: false),
        StoreCommandKind.Revoke or StoreCommandKind.Expire =>
            new(IsWrite: true, MayTakeLong: true, NeedsUpgrade: false),
        StoreCommandKind.Begin or StoreCommandKind.Tick or StoreCommandKind.AdvanceLeaseClock =>
            new(IsWrite: false, MayTakeLong: false, NeedsUpgrade: false),
        StoreCommandKind.Compact or StoreCommandKind.Hold or StoreCommandKind.Retain =>
            new(IsWrite: false, MayTakeLong: true, NeedsUpgrade: false),
        StoreCommandKind.EnableEtcd or StoreCommandKind.EtcdTransaction or StoreCommandKind.GrantChosen
            or StoreCommandKind.EtcdCompact => new(IsWrite: true, MayTakeLong: false, NeedsUpgrade: true),
        StoreCommandKind.AdoptLeases => new(IsWrite: false, MayTakeLong: true, NeedsUpgrade: true),
        StoreCommandKind.Upgrade => new(IsWrite: false, MayTakeLong: false, NeedsUpgrade: true),
        StoreCommandKind.UpgradeToRecorded =>
            new(IsWrite: false, MayTakeLong: false, NeedsUpgrade: true) { LaterFormat = GroupFormat.Recorded },
        StoreCommandKind.BeginSegment =>
            new(IsWrite: false, MayTakeLong: false, NeedsUpgrade: true) { LaterFormat = GroupFormat.Segmented },
        StoreCommandKind.UpgradeToGuarded =>
            new(IsWrite: false, MayTakeLong: false, NeedsUpgrade: true) { LaterFormat = GroupFormat.Guarded },
        StoreCommandKind.TimedTick =>
            new(IsWrite: false, MayTakeLong: true, NeedsUpgrade: true) { LaterFormat = GroupFormat.Guarded },
        StoreCommandKind.Import => new(IsWrite: true, MayTakeLong: true, NeedsUpgrade: true),
        StoreCommandKind.CreateIndex or StoreCommandKind.DropIndex =>
            new(IsWrite: true, MayTakeLong: true, NeedsUpgrade: true) { LaterFormat = GroupFormat.Segmented },
        StoreCommandKind.BuildIndex or StoreCommandKind.SweepIndex =>
            new(IsWrite: false, MayTakeLong: true, NeedsUpgrade: true) { LaterFormat = GroupFormat.Segmented },
    };
#pragma warning restore CS8524
}
