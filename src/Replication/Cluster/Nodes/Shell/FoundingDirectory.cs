using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>The locked data directory of a node that has never run. An empty one takes one identity: a bootstrap
/// prepares it as a founder, or an existing cluster enrolls it under a new id. Thread-safe.</summary>
internal sealed class FoundingDirectory : IDisposable
{
    private readonly Lock _gate = new();
    private readonly IFileSystem _files;
    private readonly IDisposable _lock;
    private readonly IdentityContent _configured;
    private volatile IdentityContent? _written;
    private bool _isDisposed;

    private FoundingDirectory(IFileSystem files, IdentityContent configured, IDisposable heldLock) =>
        (_files, _configured, _lock) = (files, configured, heldLock);

    /// <summary>Gets the identity. While the directory is empty, its node id is the configured one, if any.</summary>
    public NodeIdentity Identity => (_written ?? _configured).Identity;

    /// <summary>Gets the founding members.</summary>
    public IReadOnlyList<ClusterMember> Members => _configured.Members;

    /// <summary>Gets this node's entry among the founding members; null if it can only join.</summary>
    public ClusterMember? Founder => Members.FirstOrDefault(member => member.NodeId == _configured.Identity.NodeId);

    public bool IsEmpty => _written is null;

    /// <summary>Gets whether it is initialized as a founder, but has no recorded start.</summary>
    public bool IsPrepared => _written is { Founders.Count: > 0 };

    /// <summary>Gets the id to run under. The directory decides if none is configured, or if the settings are those
    /// that the node was enrolled with. Any other difference is left for opening the directory to refuse.</summary>
    public static NodeId NodeIdOf(IFileSystem files, NodeId configured) =>
        DataDirectory.IsInitialized(files) && IdentityFile.Read(files) is var found
            && (configured.IsNone || configured == found.ConfiguredId)
            ? found.Identity.NodeId
            : configured;

    /// <summary>Opens the directory. Returns null if the node has run before or joins an existing cluster.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="identity">The node, with a new directory id in case the directory is empty.</param>
    /// <param name="members">The founding members, in case the directory is empty.</param>
    public static FoundingDirectory? Open(
        IFileSystem files, NodeIdentity identity, IReadOnlyList<ClusterMember> members)
    {
        if (!DataDirectory.IsInitialized(files))
        {
            DirectoryInitializer.CheckEmpty(files);
            IdentityContent configured = members.Any(member => member.NodeId == identity.NodeId)
                ? Plan(identity, members, isFounder: true)
                : new(identity, [], members, BootHistory.None);
            return new(files, configured, files.Lock(DirectoryLayout.Lock));
        }

        // A node records its start before it talks to any peer.
        DataDirectory found = DataDirectory.Open(files, identity.ClusterId, identity.NodeId);
        if (found is { Boots.Count: 0, Founders.Count: > 0 })
        {
            IdentityContent prepared = new(found.Identity, found.Founders, found.Members, found.Boots);
            return new(files, prepared, found) { _written = prepared };
        }

        found.Dispose();
        return null;
    }

    /// <summary>Durably initializes the directory as that of <see cref="Founder"/>, if it is empty.</summary>
    public void Prepare() => Write(_configured);

    /// <summary>Durably records the level that all founders allow. The directory must be prepared.</summary>
    /// <param name="level">None keeps what an interrupted bootstrap has recorded.</param>
    public void RecordLevel(ClusterLevel level)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (level != ClusterLevel.None)
            {
                FoundingLevel.Write(_files, level);
            }
        }
    }

    /// <summary>Durably initializes the directory to join, if it is empty.</summary>
    /// <param name="id">The id that the cluster has reserved for this directory.</param>
    /// <param name="members">This node and its first contacts.</param>
    /// <returns>Whether it was empty.</returns>
    /// <exception cref="DataDirectoryException">The members are invalid. Nothing was changed.</exception>
    public bool TryEnroll(NodeId id, IReadOnlyList<ClusterMember> members)
    {
        IdentityContent joining = Plan(_configured.Identity with { NodeId = id }, members, isFounder: false);
        return Write(joining with { ConfiguredId = _configured.Identity.NodeId });
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _lock.Dispose();
        }
    }

    private static IdentityContent Plan(NodeIdentity identity, IReadOnlyList<ClusterMember> members, bool isFounder)
    {
        InMemoryFileSystem memory = new();
        DirectoryInitializer.Write(memory, identity, members, isFounder);
        return IdentityFile.Read(memory);
    }

    private bool Write(IdentityContent content)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (!IsEmpty)
            {
                return false;
            }

            DirectoryInitializer.CheckEmpty(_files);
            IdentityFile.Write(_files, content);
            _written = content;
            return true;
        }
    }
}
