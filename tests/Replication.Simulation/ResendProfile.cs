using Replication.Simulation.Revisions;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Revisions;

namespace Replication.Simulation;

/// <summary>Draws stores whose clients stamp and resend their writes, while the history changes now and then.</summary>
internal static class ResendProfile
{
    public static SimulationConfig Draw(ulong seed)
    {
        SimulationConfig config = seed % 3 == 0 ? SimulationProfiles.Regions(seed) : SimulationProfiles.Sparse(seed);
        if (seed % 3 == 1)
        {
            // Puts merge while they wait for a flush.
            config = config with
            {
                IsMostlyPuts = true,
                HasFrames = seed % 6 == 4 && config.Acknowledgement is null,
                Groups = 1,
                Clients = 16,
                OperationsPerSecond = 120,
                RegisterKeys = 48,
                FlushMicroseconds = 10_000,
            };
        }

        return RevisionProfiles.WithRevisions(config) with
        {
            Revisions = RevisionMode.On,
            HasStampingClients = true,
            Faults = config.Faults | FaultClasses.Kills | FaultClasses.Messages | FaultClasses.Partitions,
            IsDeep = false,
        };
    }
}
