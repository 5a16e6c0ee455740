using System.Buffers.Binary;
using System.Text;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The files in which a data directory says whose it is, and which directory each peer showed first.</summary>
/// <remarks>
/// Little-endian. Identity: cluster id (16), node id (4), directory id (16), founding members; of a node that joined,
/// who has none of these, then the nodes that it was initialized with; incarnation (4) and whether a recovery is due
/// (1), without which it is the first and none is; whether it is an older copy (1), count of starts (4), how many ids
/// of starts follow (4), these (4 each), without which there was no start. Members: count (4), then of each node id
/// (4), priority (4), length of the address (4), address in UTF-8, length of the region (4), region in UTF-8, whether
/// it is a witness (1). Peers: count (4), then of each node id (4),
/// directory id (16); then of each, in the same order, count (4) and id (4) of its last start that was met, without
/// which none was. The identity of a node that was restored with a plan ends with its id: length (4), UTF-8.
/// That of an enrolled node has an empty plan, and then the node id in its settings (4).
/// </remarks>
internal static class IdentityFile
{
    public const string Name = "identity";

    public const string PeersName = "peers";

    public const int FormatVersion = 1;

    /// <summary>The same content in a directory that may hold tables. Releases 0.1 and 0.2 refuse this version; they
    /// would take such groups for empty ones.</summary>
    public const int TablesVersion = 2;

    /// <summary>The same content in an encrypted directory.</summary>
    public const int EncryptedVersion = 3;

    private const int GuidBytes = 16;

    private const int BootBytes = 8;

    public static void Write(IFileSystem files, IdentityContent content)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(content.Identity.ClusterId.ToByteArray());
        writer.Write(content.Identity.NodeId.Value);
        writer.Write(content.Identity.DirectoryId.ToByteArray());
        WriteMembers(writer, content.Founders);
        if (content.Founders.Count == 0)
        {
            WriteMembers(writer, content.Members);
        }

        writer.Write(content.Incarnation);
        writer.Write(content.IsRecoveryDue);
        writer.Write(content.IsRolledBack);
        writer.Write(content.Boots.Count);
        writer.Write(content.Boots.Ids.Length);
        foreach (int id in content.Boots.Ids)
        {
            writer.Write(id);
        }

        if (content.RestorePlan is not null || !content.ConfiguredId.IsNone)
        {
            WriteText(writer, content.RestorePlan ?? "");
        }

        if (!content.ConfiguredId.IsNone)
        {
            writer.Write(content.ConfiguredId.Value);
        }

        AtomicFile.Write(files, Name, content.Version, stream.ToArray());
    }

    public static IdentityContent Read(IFileSystem files)
    {
        ReadOnlySpan<byte> content =
            AtomicFile.Read(files, Name, out int version, FormatVersion, TablesVersion, EncryptedVersion);
        Guid cluster = TakeGuid(ref content);
        var node = new NodeId(TakeInt32(ref content));
        var identity = new NodeIdentity(cluster, node, TakeGuid(ref content));
        ClusterMember[] founders = TakeMembers(ref content);
        ClusterMember[] members = founders.Length > 0 ? founders : TakeMembers(ref content);
        var found = new IdentityContent(identity, founders, members, BootHistory.None) { Version = version };
        if (!content.IsEmpty)
        {
            found = found with { Incarnation = TakeInt32(ref content), IsRecoveryDue = TakeBoolean(ref content) };
        }

        if (!content.IsEmpty)
        {
            found = found with { IsRolledBack = TakeBoolean(ref content), Boots = TakeBoots(ref content) };
        }

        if (!content.IsEmpty)
        {
            string plan = TakeText(ref content);
            found = found with { RestorePlan = plan.Length > 0 ? plan : null };
        }

        return content.IsEmpty ? found : found with { ConfiguredId = new(TakeInt32(ref content)) };
    }

    public static void WritePeers(IFileSystem files, SortedDictionary<NodeId, KnownPeer> peers)
    {
        byte[] content = new byte[4 + (peers.Count * (4 + GuidBytes + BootBytes))];
        BinaryPrimitives.WriteInt32LittleEndian(content, peers.Count);
        int offset = 4;
        foreach ((NodeId peer, KnownPeer known) in peers)
        {
            BinaryPrimitives.WriteInt32LittleEndian(content.AsSpan(offset), peer.Value);
            known.DirectoryId.TryWriteBytes(content.AsSpan(offset + 4));
            offset += 4 + GuidBytes;
        }

        foreach (KnownPeer known in peers.Values)
        {
            BinaryPrimitives.WriteInt32LittleEndian(content.AsSpan(offset), known.Boot.Count);
            BinaryPrimitives.WriteInt32LittleEndian(content.AsSpan(offset + 4), known.Boot.Id);
            offset += BootBytes;
        }

        AtomicFile.Write(files, PeersName, FormatVersion, content);
    }

    public static SortedDictionary<NodeId, KnownPeer> ReadPeers(IFileSystem files)
    {
        var peers = new SortedDictionary<NodeId, KnownPeer>();
        if (!files.List(string.Empty).Contains(PeersName))
        {
            return peers;
        }

        ReadOnlySpan<byte> content = AtomicFile.Read(files, PeersName, FormatVersion);
        for (int count = TakeInt32(ref content); count > 0; count--)
        {
            var peer = new NodeId(TakeInt32(ref content));
            peers.Add(peer, new KnownPeer(TakeGuid(ref content), default));
        }

        foreach (NodeId peer in content.IsEmpty ? [] : peers.Keys.ToArray())
        {
            peers[peer] = peers[peer] with { Boot = new Boot(TakeInt32(ref content), TakeInt32(ref content)) };
        }

        return peers;
    }

    private static void WriteMembers(BinaryWriter writer, IReadOnlyList<ClusterMember> members)
    {
        writer.Write(members.Count);
        foreach (ClusterMember member in members)
        {
            writer.Write(member.NodeId.Value);
            writer.Write(member.Priority);
            WriteText(writer, member.Address.AbsoluteUri);
            WriteText(writer, member.Region);
            writer.Write(member.IsWitness);
        }
    }

    private static void WriteText(BinaryWriter writer, string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        writer.Write(bytes.Length);
        writer.Write(bytes);
    }

    private static ClusterMember[] TakeMembers(ref ReadOnlySpan<byte> content)
    {
        var members = new ClusterMember[TakeInt32(ref content)];
        for (int i = 0; i < members.Length; i++)
        {
            var id = new NodeId(TakeInt32(ref content));
            int priority = TakeInt32(ref content);
            members[i] = new ClusterMember(id, new Uri(TakeText(ref content)), priority)
            {
                Region = TakeText(ref content), IsWitness = TakeBoolean(ref content),
            };
        }

        return members;
    }

    private static string TakeText(ref ReadOnlySpan<byte> content)
    {
        int length = TakeInt32(ref content);
        string text = Encoding.UTF8.GetString(content[..length]);
        content = content[length..];
        return text;
    }

    private static int TakeInt32(ref ReadOnlySpan<byte> content)
    {
        int value = BinaryPrimitives.ReadInt32LittleEndian(content);
        content = content[sizeof(int)..];
        return value;
    }

    private static bool TakeBoolean(ref ReadOnlySpan<byte> content)
    {
        bool value = content[0] != 0;
        content = content[1..];
        return value;
    }

    private static BootHistory TakeBoots(ref ReadOnlySpan<byte> content)
    {
        int count = TakeInt32(ref content);
        int[] ids = new int[TakeInt32(ref content)];
        for (int i = 0; i < ids.Length; i++)
        {
            ids[i] = TakeInt32(ref content);
        }

        return new BootHistory(count, [.. ids]);
    }

    private static Guid TakeGuid(ref ReadOnlySpan<byte> content)
    {
        var value = new Guid(content[..GuidBytes]);
        content = content[GuidBytes..];
        return value;
    }
}

/// <summary>What the identity file says.</summary>
/// <param name="Identity">Whose directory it is.</param>
/// <param name="Founders">The members that the cluster began with; none on a node that joined later.</param>
/// <param name="Members">The founders, or the nodes that a node which joined was initialized with.</param>
/// <param name="Boots">The starts of the node from it.</param>
/// <param name="Incarnation">See <see cref="DataDirectory.Incarnation"/>.</param>
/// <param name="IsRecoveryDue">Whether the next start makes this node the only voter of each group.</param>
/// <param name="IsRolledBack">Whether the node has found out that the directory is an older copy.</param>
internal sealed record IdentityContent(
    NodeIdentity Identity,
    IReadOnlyList<ClusterMember> Founders,
    IReadOnlyList<ClusterMember> Members,
    BootHistory Boots,
    int Incarnation = IdentityContent.FirstIncarnation,
    bool IsRecoveryDue = false,
    bool IsRolledBack = false)
{
    /// <summary>What a cluster begins with.</summary>
    public const int FirstIncarnation = 1;

    /// <summary>Of a node that joins and has not met a member yet.</summary>
    public const int UnknownIncarnation = 0;

    /// <summary>Gets the format version of the file.</summary>
    public int Version { get; init; } = IdentityFile.TablesVersion;

    /// <summary>Gets the id of the plan with which all founders must have been restored; null for none.</summary>
    public string? RestorePlan { get; init; }

    /// <summary>Gets the id that the node's settings had when the cluster enrolled it; otherwise none.</summary>
    public NodeId ConfiguredId { get; init; }
}
