using Replication.Simulation.Repair;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation;

/// <summary>Logs whose records go into payload files, under the faults of other profiles.</summary>
internal static class PayloadProfile
{
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Payloads);
        SimulationConfig config = random.Below(8) switch
        {
            0 => SimulationProfiles.Disks(seed),
            1 => Profile.Flushes.Draw(seed),
            2 => SimulationProfiles.Members(seed),
            3 => SimulationProfiles.Restless(seed),
            4 => TableFaults.Draw(seed),
            5 => TightDisks.Draw(seed),
            6 => FeatureProfiles.LogRot(seed),
            _ => FeatureProfiles.Encryption(seed),
        };
        return config with
        {
            Subject = SubjectKind.Log,
            HasPayloadFiles = true,
            HasCustomEngine = false,
            Revisions = RevisionMode.Off,
            Groups = Math.Min(config.Groups, 6),
            OperationsPerSecond = Math.Min(config.OperationsPerSecond, 20),
            PaddingBytes = (int)random.LogBetween(200, 600),
            PageSizeBits = Math.Max(config.PageSizeBits, 12),
            SegmentSizeBits = Math.Max(config.SegmentSizeBits, 12),
        };
    }
}
