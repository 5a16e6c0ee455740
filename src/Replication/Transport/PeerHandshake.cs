using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Transport;

/// <summary>What a node says of itself when a connection opens.</summary>
/// <param name="VersionMin">The lowest protocol version it speaks.</param>
/// <param name="VersionMax">The highest.</param>
/// <param name="Identity">Cluster, node and directory.</param>
/// <param name="Address">Where it is reached, for those who don't know it yet.</param>
/// <param name="Founders">The ids of the members that the cluster began with, in order with spaces between; empty if it
/// joined later. If they were restored with a plan, its id follows.</param>
/// <param name="Incarnation">See <see cref="DataDirectory.Incarnation"/>.</param>
/// <param name="Boots">Its starts from its data directory.</param>
internal readonly record struct PeerHello(
    int VersionMin, int VersionMax, NodeIdentity Identity, Uri Address, string Founders, int Incarnation,
    BootHistory Boots);

/// <summary>
/// Judges a peer's hello against this node's identity and the remembered directory ids. Callable from any thread.
/// </summary>
/// <remarks>
/// A node of the cluster that this one has never heard of is accepted: members learn of changes at different times, and
/// one that lags may be needed for a majority with a newer one.
/// </remarks>
internal sealed class PeerHandshake
{
    private const string PlanMark = " plan ";
    private readonly DataDirectory _directory;
    private readonly string _founders;
    private volatile Uri _address;

    /// <summary>Creates the judge.</summary>
    /// <param name="directory">This node's open data directory.</param>
    public PeerHandshake(DataDirectory directory)
    {
        _directory = directory;
        _founders = string.Join(' ', directory.Founders.Select(founder => founder.NodeId.Value))
            + (directory.RestorePlan is { } plan ? PlanMark + plan : "");
        _address = directory.Members.First(member => member.NodeId == directory.Identity.NodeId).Address;
    }

    /// <summary>Gets or sets where peers are told that this node is.</summary>
    /// <value>The default value is the address that the data directory was initialized with.</value>
    public Uri Address
    {
        get => _address;
        set => _address = value;
    }

    /// <summary>Gets what this node says of itself.</summary>
    public PeerHello Hello => new(
        PeerMessageCodec.Version, PeerMessageCodec.VersionMax, _directory.Identity, _address, _founders,
        _directory.Incarnation, _directory.Boots);

    /// <summary>Judges a hello.</summary>
    /// <param name="hello">What the peer says.</param>
    /// <param name="expected">The node that was dialled; none on the accepting side.</param>
    /// <param name="authenticated">The node that the peer's certificate names; none without TLS.</param>
    /// <param name="version">The agreed version if accepted.</param>
    /// <returns>Null if accepted; otherwise why not, with the values and what to do.</returns>
    /// <exception cref="StorageFailedException">The peer's directory, start or incarnation could not be made
    /// durable.</exception>
    public string? Judge(in PeerHello hello, NodeId expected, NodeId authenticated, out int version) =>
        Admit(hello, expected, authenticated, recordsStart: true, out version);

    /// <summary>Judges a hello, and records the peer's start only if asked.</summary>
    /// <remarks>A node can vote or acknowledge only in reply to a message. So a transport that sends only over the
    /// connections that it dials needs to record only the starts that answer there. A copy of a directory that runs
    /// at another address then cannot make the original look like an older copy.</remarks>
    internal string? Admit(
        in PeerHello hello, NodeId expected, NodeId authenticated, bool recordsStart, out int version)
    {
        version = Math.Min(hello.VersionMax, Hello.VersionMax);
        Observe(hello, expected, authenticated);
        return JudgeVersion(hello) ?? JudgeCluster(hello.Identity) ?? JudgeLoss(hello.Identity.NodeId)
            ?? JudgeNode(hello.Identity, expected, authenticated) ?? JudgeHistory(hello)
            ?? JudgeDirectory(hello, recordsStart)
            ?? (_directory.TryEnterIncarnation(hello.Incarnation) ? null : JudgeIncarnation(hello));
    }

    /// <summary>Tells whether a recovery names a peer as lost.</summary>
    internal bool Refuses(NodeId peer) => _directory.Refuses(peer);

    /// <summary>Decides what follows the refusal of a dialing peer, for its <see cref="TakeRefusal"/>.</summary>
    /// <returns>Null for nothing. Otherwise this node's hello follows, and then this notice, which may be empty.
    /// </returns>
    internal byte[]? NoticeFor(in PeerHello hello, NodeId authenticated)
    {
        NodeIdentity peer = hello.Identity;
        if (!IsOfCluster(hello, NodeId.None, authenticated) || !(Refuses(peer.NodeId) || IsOtherIncarnation(hello)))
        {
            return null;
        }

        // An older copy of the directory is given up too, so its starts do not matter.
        bool isGivenUp = JudgeHistory(hello) is null && _directory.Known(peer.NodeId)?.DirectoryId == peer.DirectoryId;
        return (isGivenUp ? _directory.Observer?.NoticeFor(peer.NodeId, peer.DirectoryId) : null) ?? [];
    }

    /// <summary>Takes what a dialed peer has sent after its refusal. Its notice counts only if it passes every check,
    /// other than that this node's own recovery names it as lost.</summary>
    /// <exception cref="StorageFailedException">The peer's directory could not be made durable.</exception>
    internal void TakeRefusal(in PeerHello hello, NodeId expected, NodeId authenticated, byte[] notice)
    {
        Observe(hello, expected, authenticated);
        if (notice.Length > 0 && IsOfCluster(hello, expected, authenticated)
            && (JudgeHistory(hello) ?? JudgeDirectory(hello, recordsStart: false)) is null)
        {
            _directory.Observer?.Notified(hello.Identity.NodeId, notice);
        }
    }

    private bool IsOfCluster(in PeerHello hello, NodeId expected, NodeId authenticated) =>
        (JudgeVersion(hello) ?? JudgeCluster(hello.Identity) ?? JudgeNode(hello.Identity, expected, authenticated))
        is null;

    private bool IsOtherIncarnation(in PeerHello hello) =>
        hello.Incarnation > 0 && _directory.Incarnation > 0 && hello.Incarnation != _directory.Incarnation;

    // A node that was wiped is no sign that its data has survived.
    private void Observe(in PeerHello hello, NodeId expected, NodeId authenticated)
    {
        NodeIdentity peer = hello.Identity;
        if (_directory.Observer is { } observer && IsOfCluster(hello, expected, authenticated)
            && (IsOtherIncarnation(hello)
                || (_directory.Known(peer.NodeId)?.DirectoryId ?? peer.DirectoryId) == peer.DirectoryId))
        {
            observer.Contacted(new(peer.NodeId, hello.Address.OriginalString, IsOtherIncarnation(hello)));
        }
    }

    private string? JudgeHistory(in PeerHello hello) =>
        JudgeRestore(Hello, hello) ?? JudgeRestore(hello, Hello) ?? JudgeIncarnation(hello) ?? JudgeFounders(hello);

    // Each founder of a restored cluster has data that no other has, so an empty node must not take its id. A founder
    // without a plan in a later incarnation has recovered the cluster since.
    private static string? JudgeRestore(in PeerHello restored, in PeerHello other) =>
        other.Founders != restored.Founders && restored.Founders.Split(PlanMark) is [var founders, var plan]
        && founders.Split(' ').Contains($"{other.Identity.NodeId}")
        && (other.Incarnation <= restored.Incarnation || other.Founders.Contains(PlanMark, StringComparison.Ordinal))
            ? $"node {restored.Identity.NodeId} was restored with plan {plan}, but node {other.Identity.NodeId} was "
                + "not: restore every member into an empty directory with the same plan"
            : null;

    private string? JudgeVersion(in PeerHello hello) => hello.VersionMax < Hello.VersionMin
        ? $"node {hello.Identity.NodeId} runs a release before 0.5 (peer protocol {hello.VersionMax}): stop all nodes "
            + "of that release, and start this one on their directories"
        : hello.VersionMin > Math.Min(hello.VersionMax, Hello.VersionMax)
            ? $"the peer speaks protocol versions {hello.VersionMin} to {hello.VersionMax}, this node "
                + $"{Hello.VersionMin} to {Hello.VersionMax}: update the older one"
            : null;

    private string? JudgeCluster(NodeIdentity peer)
    {
        NodeIdentity own = _directory.Identity;
        if (peer.ClusterId != own.ClusterId)
        {
            return $"the peer is of cluster {peer.ClusterId}, this node of cluster {own.ClusterId}: correct the "
                + $"address or the cluster id";
        }

        return peer.NodeId != own.NodeId
            ? null
            : $"the peer identifies as node {peer.NodeId}, which is this node: unless it is replacing a node at "
                + "the same address, correct its node id or the address";
    }

    // The recovery may still be cancelled, so this must not advise wiping the node.
    private string? JudgeLoss(NodeId peer) => Refuses(peer)
        ? $"node {peer} was declared lost by 'replication recover': keep its directory, and ask 'replication doctor' "
            + $"at node {_directory.Identity.NodeId} what to do"
        : null;

    private static string? JudgeNode(NodeIdentity peer, NodeId expected, NodeId authenticated)
    {
        if (!expected.IsNone && peer.NodeId != expected)
        {
            return $"node {expected} was dialled, but node {peer.NodeId} answered: correct the address of node "
                + $"{expected}";
        }

        return authenticated.IsNone || peer.NodeId == authenticated
            ? null
            : $"the peer identifies as node {peer.NodeId}, but its certificate names node {authenticated}: give it its "
                + "own certificate";
    }

    // What a node of an earlier incarnation has promised and acknowledged was given up with the majority that was lost.
    private string? JudgeIncarnation(in PeerHello hello)
    {
        (NodeId peer, NodeId self) = (hello.Identity.NodeId, _directory.Identity.NodeId);
        int own = _directory.Incarnation;
        if (hello.Incarnation == own)
        {
            return own > 0 ? null : $"neither node {peer} nor node {self} has connected to a member of the cluster "
                + "yet: check that they can reach one";
        }

        if (hello.Incarnation == 0 || own == 0)
        {
            return null;
        }

        NodeId old = hello.Incarnation < own ? peer : self;
        return $"node {peer} has incarnation {hello.Incarnation}, node {self} has incarnation {own}: the cluster was "
            + $"recovered without node {old} after a majority was lost. Wipe node {old}, and add it with "
            + "'replication node add ADDRESS'";
    }

    // Two founding memberships have majorities of their own: each could elect a leader and commit.
    private string? JudgeFounders(in PeerHello hello) =>
        hello.Founders.Length == 0 || _founders.Length == 0 || hello.Founders == _founders
            ? null
            : $"node {hello.Identity.NodeId} was initialized with members {hello.Founders}, this node with members "
                + $"{_founders}: reinitialize the misconfigured node, as a joining node if the cluster already exists";

    private string? JudgeDirectory(in PeerHello hello, bool recordsStart)
    {
        NodeIdentity peer = hello.Identity;
        if (peer.DirectoryId == Guid.Empty)
        {
            return $"node {peer.NodeId} reports no directory id: it is not initialized";
        }

        if (_directory.TryAccept(peer.NodeId, peer.DirectoryId, hello.Boots, recordsStart))
        {
            return null;
        }

        if (_directory.Known(peer.NodeId) is not { } known)
        {
            return $"node {peer.NodeId} is new, and this node has reached its limit of {DataDirectory.PeersMax} known "
                + "peers: check where the new node ids come from";
        }

        return known.DirectoryId != peer.DirectoryId
            ? $"node {peer.NodeId} reports directory {peer.DirectoryId}, but was known with directory "
                + $"{known.DirectoryId}: it was wiped, or an old copy is running. It may have lost votes and entries, "
                + "so it must not rejoin with this id. Restore its original directory, or start it empty and without "
                + $"Join, and run 'replication node replace {peer.NodeId} ADDRESS'"
            : $"node {peer.NodeId} reports start {hello.Boots.Count} of directory {peer.DirectoryId}, but was known at "
                + $"start {known.Boot.Count}, which that directory has no record of: its disk was restored from an "
                + "older copy, or two nodes run from copies. It may have lost votes and entries. Restore the newer "
                + $"directory, or {DataDirectory.WhatToDoAfterRollback}";
    }
}
