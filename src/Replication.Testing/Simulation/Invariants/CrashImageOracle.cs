using Replication.Raft;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks that an acknowledged entry is recovered from the images that a power loss at that moment leaves in
/// the worst case.</summary>
internal sealed class CrashImageOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    // Recovering all disks is slow. After this many bytes, only every 16th acknowledgement is checked.
    private const long BytesMax = 128L << 20;
    private const int Interval = 16;

    // The members that committed the entries from an index on: those before and after the turn that first said so.
    private readonly List<(long From, Membership Before, Membership Now)> _committers = [];
    private long _acknowledged;
    private long _bytes;

    public void Committed(long index, Membership before, Membership now)
    {
        if (_committers.Count == 0 || _committers[^1].Before != before || _committers[^1].Now != now)
        {
            _committers.Add((index, before, now));
        }
    }

    public void Acknowledged(LogId id)
    {
        if (_bytes >= BytesMax && ++_acknowledged % Interval != 0)
        {
            return;
        }

        HashSet<int> copies = [];
        foreach (SimulatedNode node in cluster.Nodes)
        {
            _bytes += node.Process?.Log.RetainedBytes ?? 0;
            if (IsCopyOf(node, id))
            {
                copies.Add(node.Number);
            }
        }

        cluster.Probes.Reached(Probe.DeepAckChecked);
        (long _, Membership before, Membership now) = _committers.FindLast(by => by.From <= id.Index.Value);
        if (!ClusterOracle.IsQuorum(before, now, copies.Contains))
        {
            oracle.Violate("acknowledged-durable",
                $"entry {id} is acknowledged, but {copies.Count} disks hold it after a power loss");
        }
    }

    // What a disk that lies, rots or is lost confirmed before counts as there: no algorithm stands on less.
    private bool IsCopyOf(SimulatedNode node, LogId id) => node.IsLost || node.Disk.IsLying || node.Disk.HasLost
        ? oracle.LogOf(node.Number).Durable(id.Index.Value).Term == id.Term.Value
        : NodeProcess.Holds(cluster.Encryption.Unlock(node.Disk.DurableImage()), cluster.Config, oracle.Group.Id, id);
}
