using Replication.Kv.Machine;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Subjects;

/// <summary>Counts the extreme sizes that successful operations reached.</summary>
internal static class SizeProbes
{
    private const int LongKeyBytes = 4_000;

    public static void Note(SimulatedCluster cluster, OperationRecord record)
    {
        bool isRead = record.Kind is OperationKind.Read or OperationKind.ReadPrefix;
        bool isCondition = record.Kind == OperationKind.CompareAndSet;
        Count(Probe.EmptyValueRead, isRead && record.Result == SizedValues.Empty);
        Count(Probe.LargestValueRead, isRead && SizedValues.SizeOf(record.Result) == KeyValueFormat.ValueBytesMax);
        Count(Probe.NearMissRefused, isCondition && !record.Held && SizedValues.IsNearMiss(record.Expected));
        Count(Probe.StaleVersionRefused, !record.Held && record.ExpectedVersion > 0);
        Count(Probe.ConditionOnLongKey, isCondition && record.Held && cluster.Config.KeyPaddingBytes > LongKeyBytes);

        void Count(Probe probe, bool isReached)
        {
            if (isReached)
            {
                cluster.Probes.Reached(probe);
            }
        }
    }
}
