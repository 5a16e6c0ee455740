using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>The locked data directory of a founding member that has never run. It is either empty or prepared:
/// initialized, but without a recorded start. Thread-safe.</summary>
internal sealed class FoundingDirectory : IDisposable
{
    private readonly Lock _gate = new();
    private readonly IFileSystem _files;
    private readonly IDisposable? _emptyLock;
    private volatile bool _isPrepared;
    private bool _isDisposed;

    private FoundingDirectory(IFileSystem files, DataDirectory planned, IDisposable? emptyLock) =>
        (_files, Planned, _emptyLock, _isPrepared) = (files, planned, emptyLock, emptyLock is null);

    /// <summary>Gets the directory as it is once prepared. It is in memory if the real one was empty.</summary>
    public DataDirectory Planned { get; }

    public NodeIdentity Identity => Planned.Identity;

    public IReadOnlyList<ClusterMember> Members => Planned.Founders;

    public bool IsPrepared => _isPrepared;

    /// <summary>Opens the directory. Returns null if the node has run before or joins an existing cluster.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="identity">The node, with a new directory id in case the directory is empty.</param>
    /// <param name="members">The founding members, in case the directory is empty.</param>
    public static FoundingDirectory? Open(
        IFileSystem files, NodeIdentity identity, IReadOnlyList<ClusterMember> members)
    {
        (Guid cluster, NodeId node, Guid directoryId) = identity;
        if (!DataDirectory.IsInitialized(files))
        {
            DirectoryInitializer.CheckEmpty(files);
            InMemoryFileSystem memory = new();
            DataDirectory.Initialize(memory, cluster, node, members, directoryId);
            return new(files, DataDirectory.Open(memory, cluster, node), files.Lock(DirectoryLayout.Lock));
        }

        // A node records its start before it talks to any peer.
        DataDirectory found = DataDirectory.Open(files, cluster, node);
        if (found is { Boots.Count: 0, Founders.Count: > 0 })
        {
            return new(files, found, emptyLock: null);
        }

        found.Dispose();
        return null;
    }

    /// <summary>Initializes the directory durably, unless that is done.</summary>
    public void Prepare()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (!_isPrepared)
            {
                DirectoryInitializer.CheckEmpty(_files);
                IdentityFile.Write(_files, IdentityFile.Read(Planned.Files));
                _isPrepared = true;
            }
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _emptyLock?.Dispose();
            Planned.Dispose();
        }
    }
}
