using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>Validates a new node's identity and members, and writes them to an empty directory.</summary>
internal static class DirectoryInitializer
{
    public static void Write(
        IFileSystem files, NodeIdentity identity, IReadOnlyList<ClusterMember> members, bool isFounder)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(members);
        Check(identity, members);
        if (isFounder)
        {
            CheckFounders(members);
        }
        else if (members.Count < 2)
        {
            throw new DataDirectoryException(
                $"Node {identity.NodeId} is set to join a cluster, but no other member is listed. List at least one "
                + "existing member.");
        }

        CheckEmpty(files);
        ClusterMember[] sorted = [.. members.OrderBy(member => member.NodeId)];
        using (files.Lock(DirectoryLayout.Lock))
        {
            CheckEmpty(files);
            IdentityFile.Write(files, isFounder
                ? new IdentityContent(identity, sorted, sorted, BootHistory.None)
                : new IdentityContent(identity, [], sorted, BootHistory.None, IdentityContent.UnknownIncarnation));
        }
    }

    public static void CheckEmpty(IFileSystem files)
    {
        // A lock file and a temporary file are what an initialization that crashed leaves.
        string[] found = [.. files.List(string.Empty).Where(name => !VolumeEntries.Contains(name)
            && name is not (DirectoryLayout.Lock or IdentityFile.Name + FilePath.TemporaryEnding))];
        if (found.Contains(IdentityFile.Name))
        {
            throw new DataDirectoryException("The data directory is initialized already. Start the node without "
                + "initializing it, or choose another directory.");
        }

        if (found.Length > 0)
        {
            throw new DataDirectoryException(
                $"The data directory is not empty: it holds '{string.Join("', '", found.Take(5))}'. Choose an empty "
                    + $"directory; nothing was changed.");
        }
    }

    private static void Check(NodeIdentity identity, IReadOnlyList<ClusterMember> members)
    {
        (Guid clusterId, NodeId nodeId, Guid directoryId) = identity;
        if (clusterId == Guid.Empty || directoryId == Guid.Empty)
        {
            throw new DataDirectoryException(
                $"Cluster id {clusterId} and directory id {directoryId}: neither may be all zeros. Generate random "
                + "ids.");
        }

        var seen = new HashSet<NodeId>();
        foreach (ClusterMember member in members)
        {
            if (member.NodeId.Value < 1 || !seen.Add(member.NodeId))
            {
                throw new DataDirectoryException(
                    $"Member node id {member.NodeId} is below 1 or given twice. Give each member its own id, 1 or "
                    + "more.");
            }

            if (member.Priority < 0 || !member.Address.IsAbsoluteUri
                || member.Address.AbsoluteUri.Length > ClusterMember.AddressCharsMax)
            {
                throw new DataDirectoryException(
                    $"Member {member.NodeId} has priority {member.Priority} and address '{member.Address}'; the "
                        + $"priority must be 0 or more, the address absolute, as https://host:port, and at most "
                        + $"{ClusterMember.AddressCharsMax} characters.");
            }
        }

        if (members.FirstOrDefault(member => member.Region.Length > Membership.RegionCharsMax) is { } far)
        {
            throw new DataDirectoryException(
                $"Member {far.NodeId} has a region of {far.Region.Length} characters; at most "
                    + $"{Membership.RegionCharsMax} are possible.");
        }

        if (!seen.Contains(nodeId))
        {
            throw new DataDirectoryException(
                $"Node {nodeId} is not among the members "
                    + $"({string.Join(", ", members.Select(member => member.NodeId))}). Add it, or correct the node "
                    + $"id.");
        }
    }

    private static void CheckFounders(IReadOnlyList<ClusterMember> members)
    {
        try
        {
            _ = new Membership(members.Select(member => member.InGroup()));
        }
        catch (ArgumentException error)
        {
            throw new DataDirectoryException($"Invalid initial members: {error.Message}", error);
        }
    }
}
