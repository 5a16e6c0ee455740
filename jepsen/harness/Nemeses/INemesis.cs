using Harness.Snapshots;
using KvProcesses.Workloads;

namespace Harness.Nemeses;

/// <summary>Something that breaks a cluster and heals it again. Called by one caller, one call at a time; faults of
/// several may overlap.</summary>
internal interface INemesis
{
    /// <summary>Gets the name that the command line knows.</summary>
    string Name { get; }

    /// <summary>Gets whether it breaks ways between nodes, and no node by itself. It may then strike together with one
    /// that does.</summary>
    bool IsOfNetwork => false;

    /// <summary>Gets whether it ends, or shows its effect, only where nodes reach each other: broken ways are healed
    /// before it is ended.</summary>
    bool NeedsNetwork => false;

    /// <summary>Gets what a node did under the last fault that it must not have done, in words; null for nothing. Known
    /// when the fault has ended.</summary>
    string? Objection => null;

    /// <summary>Gets where the last fault hit snapshots. Known when it has ended.</summary>
    IReadOnlyList<SnapshotHit> Hits => [];

    /// <summary>Brings about what the next fault is to meet, before ways are broken; it leaves nothing to be
    /// healed.</summary>
    /// <param name="random">Decides what.</param>
    /// <returns>Whether it did anything: that time belongs to the fault.</returns>
    Task<bool> PrepareAsync(SplitMix64 random) => Task.FromResult(false);

    /// <summary>Breaks something.</summary>
    /// <param name="random">Decides what.</param>
    /// <returns>What, in words.</returns>
    Task<string> BeginAsync(SplitMix64 random);

    /// <summary>Heals all that <see cref="BeginAsync"/> broke.</summary>
    /// <returns>Whether it had an effect that a node or a client met.</returns>
    Task<bool> EndAsync();
}
