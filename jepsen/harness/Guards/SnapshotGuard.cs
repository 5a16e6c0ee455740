using Harness.Nemeses;
using Harness.Snapshots;
using Replication.Testing.Checkers;

namespace Harness.Guards;

/// <summary>Asks whether a run shows something of snapshots: one was installed, and each nemesis of snapshots hit while
/// one was on its way.</summary>
internal static class SnapshotGuard
{
    /// <summary>Checks.</summary>
    /// <param name="nemeses">The nemeses that were asked for.</param>
    /// <param name="faults">What they did.</param>
    /// <param name="count">What became of snapshots.</param>
    /// <returns>Valid or unknown.</returns>
    public static Verdict Check(IReadOnlyList<string> nemeses, IReadOnlyList<FaultRecord> faults, SnapshotCount count)
    {
        string? idle = nemeses.Where(NemesisTable.NeedsSnapshots).FirstOrDefault(name => !faults.Any(
            fault => fault.Nemesis == name && fault.Hits.Any(hit => hit.Stage == SnapshotStage.Transfer)));
        return idle is not null ? Verdict.Unknown($"Snapshots: {count}. No hit of {idle} landed in a transfer.")
            : count.Installed == 0 ? Verdict.Unknown($"Snapshots: {count}. No node has installed one.")
            : Verdict.Valid($"Snapshots: {count}.");
    }
}
