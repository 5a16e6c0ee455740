namespace Replication.Testing.Simulation;

/// <summary>The classes of faults that a simulation can inject.</summary>
[Flags]
public enum FaultClasses
{
    /// <summary>Nothing goes wrong.</summary>
    None = 0,

    /// <summary>Processes are killed and start again.</summary>
    Kills = 1,

    /// <summary>Machines lose power, one or all: what was not synced is lost, kept, reordered or torn.</summary>
    PowerLosses = 2,

    /// <summary>Processes pause or slow down, or their checkpoints and other background work are delayed.</summary>
    Pauses = 4,

    /// <summary>Wall clocks jump by up to an hour either way, monotonic clocks run fast by up to 0.04 %.</summary>
    Clocks = 8,

    /// <summary>Connections break, or the network is partitioned: one way, around single nodes, into halves, rings or
    /// bridges, or flapping.</summary>
    Partitions = 16,

    /// <summary>Messages are lost, corrupted or delayed, or bandwidth drops. Datagrams are also duplicated, reordered
    /// or replayed.</summary>
    Messages = 32,

    /// <summary>Disks are slow, stall, are full, or can't read a sector for a while.</summary>
    DiskTrouble = 64,

    /// <summary>On a minority of the nodes, disks fail writes or syncs, flip bits, skip flushes, lose or misplace
    /// sectors, are wiped, or are restored from a backup.</summary>
    DiskDamage = 128,

    /// <summary>Operators move the leadership.</summary>
    Transfers = 256,

    /// <summary>All classes except <see cref="Members"/>.</summary>
    All = 511,

    /// <summary>Operators remove and add members, and demote and promote voters.</summary>
    Members = 512,
}
