using Replication.Raft.Determinism;

namespace Replication.Testing.Simulation;

/// <summary>A fault of a <see cref="SimulatedDisk"/>. A hit is an occurrence that had an effect.</summary>
public enum DiskFault
{
    /// <summary>
    /// A sync fails as on ext4: the pages count as clean though they never reached the disk, so a later sync succeeds,
    /// reads see the new bytes, and they are gone after a power loss. A hit is a failed sync.
    /// </summary>
    SyncErrorKeepsPages,

    /// <summary>
    /// A sync fails as on btrfs: the file becomes again what it was at its last sync. A hit is a failed sync.
    /// </summary>
    SyncErrorReverts,

    /// <summary>A sync succeeds but makes nothing durable. A hit is a power loss that loses such data.</summary>
    LyingFlush,

    /// <summary>A sync succeeds, but one sector never reaches the medium. A hit is such a sector. Reads show the loss
    /// once the cache is dropped.</summary>
    LostWrite,

    /// <summary>
    /// As <see cref="LostWrite"/>, and the sector's bytes overwrite another sector of the same file.
    /// </summary>
    MisdirectedWrite,

    /// <summary>A sector can't be read until it is written again. A hit is a failed read.</summary>
    ReadError,

    /// <summary>A bit of a durable sector has flipped. A hit is a read that returned it.</summary>
    BitRot,

    /// <summary>A write fails with an input/output error after half of it took place. A hit is a failed
    /// write.</summary>
    WriteError,

    /// <summary>
    /// A write finds no space and took place only in part. A hit is a failed write or change of length.
    /// </summary>
    NoSpace,

    /// <summary>A call takes longer than the disk's usual time. A hit is such a call.</summary>
    Slowness,

    /// <summary>A power loss. A hit is a sector, length or name that was lost or torn by it.</summary>
    PowerLoss,

    /// <summary>The disk's content is replaced by an empty or older image. A hit is a replacement.</summary>
    Replacement,
}

/// <summary>Injects the faults of a <see cref="SimulatedDisk"/>, and counts their hits.</summary>
/// <remarks>A fault occurs at a rate, decided by the disk's seed, or once after <see cref="Arm"/>.</remarks>
public sealed class DiskFaults
{
    private const int Million = 1_000_000;

    private readonly int[] _rates = new int[Enum.GetValues<DiskFault>().Length];
    private readonly int[] _armed = new int[Enum.GetValues<DiskFault>().Length];
    private readonly long[] _hits = new long[Enum.GetValues<DiskFault>().Length];
    private bool _isActive;

    /// <summary>Gets how often a fault had an effect.</summary>
    /// <param name="fault">The fault.</param>
    public long HitsOf(DiskFault fault) => _hits[(int)fault];

    /// <summary>Makes a fault occur in a share of the calls to which it applies.</summary>
    /// <param name="fault">A fault of a sync, write or read. Bit rot, slowness, power loss and replacement have their
    /// own members on the disk.</param>
    /// <param name="perMillion">From 0 to 1,000,000.</param>
    public void SetRate(DiskFault fault, int perMillion)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(perMillion);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(perMillion, Million);
        CheckStrikes(fault);
        _rates[(int)fault] = perMillion;
        Update();
    }

    /// <summary>Makes a fault occur once, at the next call to which it applies.</summary>
    /// <param name="fault">As for <see cref="SetRate"/>.</param>
    public void Arm(DiskFault fault)
    {
        CheckStrikes(fault);
        _armed[(int)fault]++;
        Update();
    }

    /// <summary>Takes back one <see cref="Arm"/>, if it has not struck yet.</summary>
    /// <param name="fault">As for <see cref="SetRate"/>.</param>
    internal void Disarm(DiskFault fault)
    {
        _armed[(int)fault] = Math.Max(0, _armed[(int)fault] - 1);
        Update();
    }

    /// <summary>Clears all rates and armed faults. Existing damage remains.</summary>
    public void Clear()
    {
        Array.Clear(_rates);
        Array.Clear(_armed);
        Update();
    }

    internal bool Strikes(DiskFault fault, SplitMix64 stream)
    {
        if (!_isActive)
        {
            return false;
        }

        if (_armed[(int)fault] > 0)
        {
            _armed[(int)fault]--;
            Update();
            return true;
        }

        return _rates[(int)fault] > 0 && stream.NextBelow(Million) < _rates[(int)fault];
    }

    internal void Count(DiskFault fault, long hits = 1) => _hits[(int)fault] += hits;

    private static void CheckStrikes(DiskFault fault)
    {
        if (fault is DiskFault.BitRot or DiskFault.Slowness or DiskFault.PowerLoss or DiskFault.Replacement)
        {
            throw new ArgumentException($"{fault} cannot be scheduled. Call the disk's method for it.", nameof(fault));
        }
    }

    private void Update() =>
        _isActive = _rates.AsSpan().ContainsAnyExcept(0) || _armed.AsSpan().ContainsAnyExcept(0);
}
