using Replication.Raft.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Identity;
using Replication.Storage.Records;

namespace Replication.Hosting;

/// <summary>A node's open and locked data directory, with its identity and initial members. Thread-safe.</summary>
public sealed class DataDirectory : IDisposable
{
    /// <summary>How many other nodes a directory remembers in its life: far more than a cluster replaces, and a bound
    /// on what a stranger can have written.</summary>
    internal const int PeersMax = 4096;

    /// <summary>The end of a sentence about a directory that is an older copy.</summary>
    internal const string WhatToDoAfterRollback =
        "replace the node: start it with an empty directory, and run 'replication node replace ID ADDRESS'";

    // Connections are judged on any thread, and one at a time may write the peers' file.
    private readonly Lock _gate = new();
    private readonly SortedDictionary<NodeId, KnownPeer> _peers;
    private readonly IDisposable _lock;
    private volatile IdentityContent _content;
    private volatile NodeId[] _refused = [];
    private StorageFailedException? _fault;

    private DataDirectory(IFileSystem files, IdentityContent content, IDisposable heldLock)
    {
        Files = View = files;
        _content = content;
        _lock = heldLock;
        _peers = IdentityFile.ReadPeers(files);
    }

    /// <summary>Gets the directory's files.</summary>
    public IFileSystem Files { get; private set; }

    /// <summary>Gets the cluster and node to which it belongs.</summary>
    public NodeIdentity Identity => _content.Identity;

    /// <summary>Gets the cluster's incarnation, which rises with each quorum recovery. Nodes of another incarnation are
    /// refused.</summary>
    /// <value>From 1; 0 on a joining node that has not contacted a member yet.</value>
    public int Incarnation => _content.Incarnation;

    /// <summary>Gets the starts of the node from this directory.</summary>
    internal BootHistory Boots => _content.Boots;

    /// <summary>Gets the members that the cluster began with, in order of node id; none if this node joined
    /// later.</summary>
    public IReadOnlyList<ClusterMember> Founders => _content.Founders;

    /// <summary>Gets the nodes with which it was initialized, including this one, in order of node id.</summary>
    /// <remarks>The node contacts these until its log has the current members.</remarks>
    public IReadOnlyList<ClusterMember> Members => _content.Members;

    /// <summary>Gets this node as it was initialized.</summary>
    internal ClusterMember Self => Members.First(member => member.NodeId == Identity.NodeId);

    /// <summary>Initializes an empty directory for a founding member. Call it once in the life of a node.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="clusterId">The cluster; equal on all its nodes.</param>
    /// <param name="nodeId">The node.</param>
    /// <param name="members">All members, this node among them; equal on all nodes.</param>
    /// <param name="directoryId">A new random id, by which peers recognize this directory.</param>
    /// <exception cref="DataDirectoryException">
    /// It is not empty, in use, or the values contradict each other. Nothing was changed.
    /// </exception>
    /// <exception cref="StorageFailedException">
    /// The disk failed; the directory is not initialized, and the call may be made again.
    /// </exception>
    public static void Initialize(
        IFileSystem files, Guid clusterId, NodeId nodeId, IReadOnlyList<ClusterMember> members, Guid directoryId) =>
        DirectoryInitializer.Write(files, new NodeIdentity(clusterId, nodeId, directoryId), members, isFounder: true);

    /// <summary>Initializes an empty directory for a node that joins an existing cluster. The node does not campaign
    /// until a leader adds it.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="clusterId">The cluster's id.</param>
    /// <param name="nodeId">An id that the cluster has never used, even if this node replaces another.</param>
    /// <param name="members">This node, and at least one running member.</param>
    /// <param name="directoryId">A new random id, by which peers recognize this directory.</param>
    /// <exception cref="DataDirectoryException">
    /// It is not empty, in use, or the values contradict each other. Nothing was changed.
    /// </exception>
    /// <exception cref="StorageFailedException">
    /// The disk failed; the directory is not initialized, and the call may be made again.
    /// </exception>
    public static void InitializeToJoin(
        IFileSystem files, Guid clusterId, NodeId nodeId, IReadOnlyList<ClusterMember> members, Guid directoryId) =>
        DirectoryInitializer.Write(files, new NodeIdentity(clusterId, nodeId, directoryId), members, isFounder: false);

    /// <summary>Gets whether a directory has been initialized. An interrupted initialization does not count.</summary>
    /// <param name="files">The directory.</param>
    /// <returns>Whether it holds a node's identity.</returns>
    public static bool IsInitialized(IFileSystem files)
    {
        ArgumentNullException.ThrowIfNull(files);
        return files.List(string.Empty).Contains(IdentityFile.Name);
    }

    /// <summary>Opens and locks the directory of a node.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="clusterId">The cluster it must belong to.</param>
    /// <param name="nodeId">The node it must belong to.</param>
    /// <returns>The open directory; disposing it releases the lock.</returns>
    /// <exception cref="DataDirectoryException">
    /// Not initialized, in use, of another cluster or node, known to be an older copy, or declared lost by a recovery.
    /// Nothing was changed.
    /// </exception>
    /// <exception cref="StorageCorruptedException">A file in it is damaged.</exception>
    public static DataDirectory Open(IFileSystem files, Guid clusterId, NodeId nodeId)
    {
        if (!IsInitialized(files))
        {
            throw new DataDirectoryException(
                $"The data directory of node {nodeId} was never initialized: it holds no file '{IdentityFile.Name}'. "
                    + (files.List(DirectoryLayout.Log).Count + files.List(DirectoryLayout.Groups).Count == 0 ? ""
                        : "It has other data: if a restore or salvage was interrupted, empty it and repeat that. ")
                    + "For a new cluster, initialize it ('replication init'). If it was a member before, its data is "
                    + "gone: check the path and that every disk is mounted. If it is lost, start the node with "
                    + $"--wait-for-bootstrap true and --listen, and run 'replication node replace {nodeId} ADDRESS'.");
        }

        return Open(files, content =>
        {
            CheckOwner(content, clusterId, nodeId);
            if (DeclaredLoss.Read(files, content.Incarnation).Stop is { } stop)
            {
                throw new DataDirectoryException(stop.Explain(nodeId));
            }
        });
    }

    /// <summary>Opens and locks the directory of any node, for work on it while that doesn't run.</summary>
    /// <param name="files">The directory.</param>
    /// <exception cref="DataDirectoryException">Not initialized, or in use.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged.</exception>
    internal static DataDirectory OpenOffline(IFileSystem files)
    {
        return IsInitialized(files)
            ? Open(files, _ => EncryptedDirectory.RequireUnlocked(files))
            : throw new DataDirectoryException(
                $"This is not an initialized data directory: it holds no file '{IdentityFile.Name}'. Check the path "
                    + "and that every disk is mounted. For a new node, run 'replication init' first.");
    }

    /// <summary>
    /// Checks a peer's directory against what is remembered of it, and remembers durably what is new.
    /// </summary>
    /// <param name="peer">The peer.</param>
    /// <param name="directoryId">The directory id that it shows.</param>
    /// <param name="boots">Its starts from that directory.</param>
    /// <returns>Whether the peer may be talked to: false if it was known with another directory or with a start that
    /// isn't among these, or if it is new and 4,096 others are remembered.</returns>
    /// <exception cref="StorageFailedException">
    /// It could not be made durable, now or before: nobody new is accepted any more, and the host is faulted.
    /// </exception>
    /// <remarks>The first directory that a peer shows is trusted, and remembered for good, also of a node that is no
    /// member any more: its number must not come back with another one. Callable from any thread.</remarks>
    internal bool TryAcceptPeer(NodeId peer, Guid directoryId, BootHistory boots) =>
        TryAccept(peer, directoryId, boots, recordsStart: true);

    /// <summary>Checks a peer's directory, and may leave its latest start unrecorded.</summary>
    internal bool TryAccept(NodeId peer, Guid directoryId, BootHistory boots, bool recordsStart)
    {
        ArgumentNullException.ThrowIfNull(boots);
        lock (_gate)
        {
            bool isKnown = _peers.TryGetValue(peer, out KnownPeer known);
            if (isKnown ? known.DirectoryId != directoryId || !boots.Holds(known.Boot) : _peers.Count >= PeersMax)
            {
                return false;
            }

            var shown = new KnownPeer(directoryId, recordsStart ? boots.Latest : known.Boot);
            if (!isKnown || known != shown)
            {
                var peers = new SortedDictionary<NodeId, KnownPeer>(_peers) { [peer] = shown };
                Persist(() => IdentityFile.WritePeers(View, peers));
                _peers[peer] = shown;
            }

            return true;
        }
    }

    /// <summary>Gets or sets who is told, once, that the disk failed; called on the thread that found it.</summary>
    internal Action<Exception>? Failed { get; set; }

    /// <summary>Gets or sets the host's recovery from lost nodes.</summary>
    internal IHandshakeObserver? Observer { get; set; }

    /// <summary>Gets whether the cluster was recovered, and the next start is to make this node the only voter of each
    /// group.</summary>
    internal bool IsRecoveryDue => _content.IsRecoveryDue;

    /// <summary>Gets whether the node found out that the directory is an older copy.</summary>
    internal bool IsRolledBack => _content.IsRolledBack;

    /// <summary>Gets whether releases 0.1 and 0.2 still accept the identity file.</summary>
    internal bool HasOldFormat => _content.Version < IdentityFile.TablesVersion;

    /// <summary>Durably makes those releases refuse the directory. Call it before writing what they would overlook.
    /// </summary>
    internal void UpgradeFormat()
    {
        lock (_gate)
        {
            if (HasOldFormat)
            {
                Rewrite(_content with { Version = IdentityFile.TablesVersion });
            }
        }
    }

    internal string? RestorePlan => _content.RestorePlan;

    internal bool IsEncrypted => Files is EncryptedFileSystem;

    /// <summary>Gets or sets the library's own way to the files, which a host wraps before <see cref="Encrypt"/>. The
    /// scrub would undo a change to a small file that bypasses it.</summary>
    internal IFileSystem View { get; set; }

    /// <summary>Gets the files for an engine or a record log. A custom one may cast them to its own type.</summary>
    internal IFileSystem FilesFor(bool isBuiltIn) => isBuiltIn ? View : Files;

    /// <summary>Continues with the encrypted view, and durably makes earlier releases refuse the directory.</summary>
    internal void Encrypt(EncryptedFileSystem files)
    {
        lock (_gate)
        {
            Files = View = files;
            if (_content.Version != IdentityFile.EncryptedVersion)
            {
                Rewrite(_content with { Version = IdentityFile.EncryptedVersion });
            }
        }
    }

    /// <summary>Enters the incarnation of a peer, durably, if this node joins and knows none yet.</summary>
    /// <param name="incarnation">The peer's; 0 if it joins too.</param>
    /// <returns>Whether this node is of the peer's incarnation, or the peer may enter this node's.</returns>
    /// <exception cref="StorageFailedException">It could not be made durable, now or before.</exception>
    internal bool TryEnterIncarnation(int incarnation)
    {
        lock (_gate)
        {
            if (Incarnation == IdentityContent.UnknownIncarnation && incarnation != IdentityContent.UnknownIncarnation)
            {
                Rewrite(_content with { Incarnation = incarnation });
            }

            return incarnation == Incarnation || incarnation == IdentityContent.UnknownIncarnation;
        }
    }

    /// <summary>Enters the next incarnation, without the other members; the next start makes this node the only voter
    /// of each group.</summary>
    /// <exception cref="StorageFailedException">It could not be made durable; whether it is shows the next
    /// opening.</exception>
    internal void Recover()
    {
        lock (_gate)
        {
            ClusterMember[] self = [Self];
            Rewrite(new IdentityContent(Identity, self, self, Boots, Incarnation + 1, IsRecoveryDue: true)
            {
                Version = _content.Version,
                ConfiguredId = _content.ConfiguredId,
            });
        }
    }

    /// <summary>Notes durably that this node is the only voter of each group.</summary>
    /// <exception cref="StorageFailedException">It could not be made durable, now or before.</exception>
    internal void FinishRecovery()
    {
        lock (_gate)
        {
            Rewrite(_content with { IsRecoveryDue = false });
        }
    }

    /// <summary>Notes a start durably: before the node talks to anyone.</summary>
    /// <param name="boot">The start.</param>
    /// <exception cref="DataDirectoryException">The log is an older copy. Nothing was changed here.</exception>
    /// <exception cref="StorageFailedException">It could not be made durable, now or before.</exception>
    internal void Begin(Boot boot)
    {
        lock (_gate)
        {
            RequireOpenings(boot.Count - 1);
            Rewrite(_content with { Boots = Boots.With(boot) });
        }
    }

    /// <summary>Notes durably that the directory is an older copy: the node must not start from it again.</summary>
    /// <exception cref="StorageFailedException">It could not be made durable, now or before.</exception>
    internal void Retire()
    {
        lock (_gate)
        {
            Rewrite(_content with { IsRolledBack = true });
        }
    }

    /// <summary>Refuses a directory whose node has met peers, and so has run with a log, but whose log is
    /// gone.</summary>
    /// <param name="logDirectory">Where the log is.</param>
    /// <exception cref="DataDirectoryException">The log is gone. Nothing was changed.</exception>
    /// <remarks>A log is durable before its node talks to anyone: an interrupted first start is not mistaken.</remarks>
    internal void RequireLogOfKnownNode(string logDirectory)
    {
        lock (_gate)
        {
            if (_peers.Count > 0 && View.List(logDirectory).Count == 0)
            {
                throw new DataDirectoryException(
                    $"The data directory of node {Identity.NodeId} holds no write-ahead log: '{logDirectory}' is "
                        + $"missing or empty, though the node has run before and remembers {_peers.Count} peers. "
                        + "Starting without the log would lose votes and acknowledged entries. Check that every disk "
                        + "is mounted, and restore the log.");
            }
        }
    }

    /// <summary>Refuses a log that is older than the directory around it, or gone.</summary>
    /// <param name="logDirectory">Where the log is.</param>
    /// <exception cref="DataDirectoryException">It is. Nothing was changed.</exception>
    /// <exception cref="StorageCorruptedException">The state of the log is damaged.</exception>
    /// <remarks>To be called before the log is opened: each opening counts, and after a few refused starts the log
    /// would look as new as the directory.</remarks>
    internal void RequireLogOfLastStart(string logDirectory)
    {
        using LogStateFile? log = LogStateFile.Open(View, logDirectory);

        // Other files without this one are a log of another make.
        if (log is not null || View.List(logDirectory).Count == 0)
        {
            RequireOpenings(log?.State.BootCount ?? 0);
        }
    }

    /// <summary>Lists the nodes that this one has met or was initialized with. It may wait for the disk.</summary>
    internal NodeId[] KnownIds()
    {
        lock (_gate)
        {
            return [.. _peers.Keys.Union(Members.Select(member => member.NodeId))];
        }
    }

    /// <summary>Takes note of the nodes that the <see cref="RecoveryFile"/> lists as lost.</summary>
    internal void Refuse(IEnumerable<NodeId> lost) => _refused = [.. lost];

    internal bool Refuses(NodeId peer) => _refused.AsSpan().Contains(peer);

    /// <summary>Gets what is remembered of a peer; null if it was never seen.</summary>
    internal KnownPeer? Known(NodeId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out KnownPeer known) ? known : null;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _lock.Dispose();

    private static DataDirectory Open(IFileSystem files, Action<IdentityContent> check)
    {
        IDisposable heldLock = files.Lock(DirectoryLayout.Lock);
        try
        {
            IdentityContent content = IdentityFile.Read(files);
            check(content);
            EncryptedDirectory.RequireKeyRing(files, content);
            return new DataDirectory(files, content, heldLock);
        }
        catch
        {
            heldLock.Dispose();
            throw;
        }
    }

    private static void CheckOwner(IdentityContent content, Guid clusterId, NodeId nodeId)
    {
        NodeIdentity identity = content.Identity;
        if (identity.ClusterId != clusterId)
        {
            throw new DataDirectoryException(
                $"The data directory belongs to cluster {identity.ClusterId} (node {identity.NodeId}), not to "
                    + $"cluster {clusterId}. Correct the path, or the ClusterName or cluster id.");
        }

        if (identity.NodeId != nodeId)
        {
            throw new DataDirectoryException(
                $"The data directory belongs to node {identity.NodeId}, not to node {nodeId}. Correct the path or "
                    + $"the node id; two nodes must never share a directory.");
        }

        if (content.IsRolledBack)
        {
            throw new DataDirectoryException(
                $"The data directory of node {nodeId} is an older copy, as detected during its last run. To recover, "
                    + $"{WhatToDoAfterRollback}.");
        }
    }

    private void RequireOpenings(int openings)
    {
        if (openings < Boots.Count)
        {
            throw new DataDirectoryException(
                $"The write-ahead log of node {Identity.NodeId} was opened {openings} times, but the node last "
                    + $"recorded an open count of {Boots.Count}: it is an older copy, or missing. Starting would lose "
                    + $"votes and acknowledged entries. Restore the newer log, or {WhatToDoAfterRollback}.");
        }
    }

    private void Rewrite(IdentityContent content)
    {
        Persist(() => IdentityFile.Write(View, content));
        _content = content;
    }

    private void Persist(Action write)
    {
        if (_fault is not null)
        {
            throw _fault;
        }

        try
        {
            write();
        }
        catch (StorageFailedException exception)
        {
            _fault = exception;
            Failed?.Invoke(exception);
            throw;
        }
    }
}
