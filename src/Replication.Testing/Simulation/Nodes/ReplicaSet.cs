using System.Collections;
using System.Collections.Immutable;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>The replicas that run in a process, by the index of their group. It may change during an enumeration.
/// </summary>
internal sealed class ReplicaSet(int groups) : IEnumerable<GroupReplica>
{
    private readonly GroupReplica?[] _byGroup = new GroupReplica?[groups];

    /// <summary>Gets the replicas as they are now.</summary>
    public ImmutableArray<GroupReplica> Current { get; private set; } = [];

    public GroupReplica this[int group] =>
        Find(group) ?? throw new InvalidOperationException($"The process has no replica of group {group}.");

    /// <summary>Gets a replica; null if the group is placed on other nodes.</summary>
    public GroupReplica? Find(int group) => _byGroup[group];

    public void Add(GroupReplica replica) => (_byGroup[replica.Of.Index], Current) = (replica, Current.Add(replica));

    public void Remove(GroupReplica replica) =>
        (_byGroup[replica.Of.Index], Current) = (null, Current.Remove(replica));

    public ImmutableArray<GroupReplica>.Enumerator GetEnumerator() => Current.GetEnumerator();

    IEnumerator<GroupReplica> IEnumerable<GroupReplica>.GetEnumerator() => Current.AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => Current.AsEnumerable().GetEnumerator();
}
