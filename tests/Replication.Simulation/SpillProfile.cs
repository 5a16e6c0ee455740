using Replication.Simulation.Links;
using Replication.Simulation.Repair;
using Replication.Simulation.Revisions;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation;

/// <summary>Draws clusters whose entries spill to files, at another size on each node and after each start.</summary>
internal static class SpillProfile
{
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Spills);
        if (seed % 16 is 14 or 15)
        {
            return (seed % 2 == 0 ? GeoProfile.Draw(seed) : GeoProfile.DrawMesh(seed)) with { Spills = true };
        }

        SimulationConfig config = random.Below(8) switch
        {
            0 or 1 => RevisionProfiles.History(seed),
            2 => RevisionProfiles.WithRevisions(TableFaults.Draw(seed)),
            3 => FeatureProfiles.Encryption(seed),
            4 => FeatureProfiles.Logs(seed),
            5 => SimulationProfiles.Sparse(seed),
            _ => RevisionProfiles.WithRevisions(SimulationProfiles.Sparse(seed)),
        };
        return config with
        {
            Spills = true,
            Faults = config.Faults | FaultClasses.Kills | FaultClasses.PowerLosses,
            IsDeep = false,
        };
    }
}
