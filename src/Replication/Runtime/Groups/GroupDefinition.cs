using Replication.Raft;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>Describes a group for <see cref="ReplicaHost.CreateGroupAsync"/>.</summary>
/// <param name="Name">Its name: 1 to 128 characters, equal on all nodes.</param>
/// <param name="Kind">What it is.</param>
public sealed record GroupDefinition(string Name, GroupKind Kind)
{
    /// <summary>Gets the type of a custom state machine, which is a key of
    /// <see cref="ReplicaHostDefinition.StateMachineTypes"/>; empty for other kinds.</summary>
    public string StateMachineType { get; init; } = string.Empty;

    /// <summary>Gets the initial members, which must be equal on all nodes; empty for the cluster's founders. A node
    /// that is not listed waits to be added by <see cref="ReplicaHost.ChangeMembershipAsync"/>.</summary>
    public IReadOnlyList<ClusterMember> Members { get; init; } = [];

    /// <summary>Gets this as a data directory notes it.</summary>
    /// <exception cref="ArgumentException">It contradicts itself.</exception>
    internal GroupRecord ToRecord()
    {
        HostedGroups.CheckName(Name, nameof(Name));
        if (!Enum.IsDefined(Kind) || (Kind == GroupKind.StateMachine) != (StateMachineType.Length > 0))
        {
            throw new ArgumentException(
                $"Group '{Name}' is a {Kind} of state machine type '{StateMachineType}'. A type is required for a "
                    + "StateMachine group and not allowed for other kinds.",
                nameof(Kind));
        }

        if (Members.Count == 0)
        {
            return new GroupRecord(GroupId.FromName(Name), Name, Kind) { StateMachineType = StateMachineType };
        }

        foreach (ClusterMember member in Members)
        {
            if (!member.Address.IsAbsoluteUri || member.Address.AbsoluteUri.Length > ClusterMember.AddressCharsMax)
            {
                throw new ArgumentException(
                    $"Member {member.NodeId} of group '{Name}' has address '{member.Address}'; it must be absolute, as "
                        + $"https://host:port, and at most {ClusterMember.AddressCharsMax} characters.",
                    nameof(Members));
            }
        }

        Membership founders = new(Members.Select(member => member.InGroup()));
        return new GroupRecord(GroupId.Of(Name, Members.Select(member => member.NodeId)), Name, Kind)
        {
            StateMachineType = StateMachineType, Founders = founders,
        };
    }
}
