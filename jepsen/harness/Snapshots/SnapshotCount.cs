using System.Globalization;
using Harness.Nemeses;

namespace Harness.Snapshots;

/// <summary>What runs did to snapshots.</summary>
/// <param name="Installed">How many the nodes installed.</param>
/// <param name="HitsInTransfer">How often nodes were ended while one was on its way.</param>
/// <param name="HitsInInstallation">How often while one was being installed.</param>
/// <param name="HitsAfterwards">How often when that was over.</param>
internal sealed record SnapshotCount(int Installed, int HitsInTransfer, int HitsInInstallation, int HitsAfterwards)
{
    /// <summary>Counts the hits of faults.</summary>
    public static SnapshotCount Of(int installed, IEnumerable<FaultRecord> faults)
    {
        ILookup<SnapshotStage, SnapshotHit> hits = faults.SelectMany(fault => fault.Hits).ToLookup(hit => hit.Stage);
        return new SnapshotCount(
            installed, hits[SnapshotStage.Transfer].Count(), hits[SnapshotStage.Installation].Count(),
            hits[SnapshotStage.None].Count());
    }

    /// <summary>Adds those of another run.</summary>
    public SnapshotCount Plus(SnapshotCount other) => new(
        Installed + other.Installed, HitsInTransfer + other.HitsInTransfer,
        HitsInInstallation + other.HitsInInstallation, HitsAfterwards + other.HitsAfterwards);

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{Installed} installed; hits: {HitsInTransfer} in a transfer, {HitsInInstallation} in an installation, "
        + $"{HitsAfterwards} afterwards");
}
