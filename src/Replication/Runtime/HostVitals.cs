using Replication.Diagnostics;

namespace Replication.Runtime;

/// <summary>A node's clock, disk and memory at one moment.</summary>
/// <param name="UtcNow">The wall clock that stamps its log entries.</param>
/// <param name="Flushes">Its recent flushes.</param>
/// <param name="DiskAvailableBytes">See <see cref="DiskHealth.AvailableBytes"/>.</param>
/// <param name="DiskReserveBytes">The available space below which it rejects writes.</param>
/// <param name="IndexBytes">The memory that the keys of custom engines take.</param>
/// <param name="MaxIndexBytes">The quota for that memory.</param>
internal readonly record struct HostVitals(
    DateTimeOffset UtcNow, FlushSummary Flushes, long DiskAvailableBytes, long DiskReserveBytes, long IndexBytes,
    long MaxIndexBytes);
