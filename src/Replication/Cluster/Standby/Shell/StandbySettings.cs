using System.Collections.Frozen;
using Replication.Geo;
using Replication.Geo.State;

namespace Replication.Cluster.Standby.Shell;

/// <summary>What a node's settings say about its pair.</summary>
/// <param name="Definition">How this cluster would become the other one's standby.</param>
/// <param name="IsPrimary">Whether this cluster is the primary at first.</param>
internal sealed record StandbySettings(StandbyDefinition Definition, bool IsPrimary)
{
    /// <summary>Gets this cluster's name; null if the settings give its id instead.</summary>
    public string? Name { get; init; }

    /// <summary>Gets the other cluster's name; null if the settings give its id instead.</summary>
    public string? PeerName { get; init; }

    public ClusterRole UndecidedRole =>
        new(null, 0, null) { Excluded = Definition.Exclude.ToFrozenSet(StringComparer.Ordinal) };
}
