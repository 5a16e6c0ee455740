using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>The data directory of a node as far as its peers know it: the production one, with its handshake.</summary>
/// <remarks>It has files of its own: the disk of the node has no more to do than without it.</remarks>
internal sealed class NodeDirectory
{
    private static readonly Guid Cluster = new(1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1);
    private readonly NodeId _node;

    // What the directories are compared with: the last start of each peer that this node has met.
    private readonly Dictionary<NodeId, int> _met = [];
    private InMemoryFileSystem _files = new();
    private InMemoryFileSystem? _backup;
    private int _lastInBackup;
    private DataDirectory? _open;
    private PeerHandshake? _handshake;
    private int _start;
    private int _lastInFiles;
    private int _lastBefore;

    public NodeDirectory(int node, int nodes)
    {
        _node = new NodeId(node);
        ClusterMember[] members = [.. Enumerable.Range(1, nodes).Select(id =>
            new ClusterMember(new NodeId(id), new Uri($"http://node{id}")))];
        DataDirectory.Initialize(_files, Cluster, _node, members, new Guid(node, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2));
    }

    /// <summary>Notes a start.</summary>
    /// <param name="openings">How often the log was opened.</param>
    /// <returns>Whether the log is as new as the directory.</returns>
    public bool TryBegin(int openings)
    {
        DataDirectory directory = DataDirectory.Open(_files, Cluster, _node);
        try
        {
            directory.Begin(new Boot(openings, ++_start));
        }
        catch (DataDirectoryException)
        {
            directory.Dispose();
            return false;
        }

        (_lastBefore, _lastInFiles) = (_lastInFiles, _start);
        _open = directory;
        _handshake = new PeerHandshake(directory);
        return true;
    }

    /// <summary>The process ends.</summary>
    public void End() => _open?.Dispose();

    public void TakeBackup() => (_backup, _lastInBackup) = (_files.CrashClone(), _lastInFiles);

    public void RestoreBackup() => (_files, _lastInFiles) = (_backup!.CrashClone(), _lastInBackup);

    /// <summary>Judges a peer, as when a connection opens.</summary>
    /// <param name="peer">The peer; it runs.</param>
    /// <param name="isOlder">Whether this node has met a start of the peer that the peer's directory never
    /// saw.</param>
    /// <returns>Null if it is accepted.</returns>
    public string? Judge(NodeDirectory peer, out bool isOlder)
    {
        int met = _met.GetValueOrDefault(peer._node);
        isOlder = met > peer._lastBefore && met != peer._start;
        string? refusal = _handshake!.Judge(peer._handshake!.Hello, NodeId.None, NodeId.None, out _);
        if (refusal is null)
        {
            _met[peer._node] = peer._start;
        }

        return refusal;
    }
}
