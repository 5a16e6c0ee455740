namespace Replication.Testing.Simulation;

/// <summary>What a rule about copies asks of regions.</summary>
internal enum RegionRule
{
    /// <summary>Nothing.</summary>
    None,

    /// <summary>Any two, if there are two with data.</summary>
    Two,

    /// <summary>That of node 1, by its name.</summary>
    Named,
}
