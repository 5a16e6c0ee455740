using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>What a node has promised and accepted while the replicated catalog was founded.</summary>
/// <param name="Promised">The node refuses lower ballots.</param>
/// <param name="AcceptedBallot">The ballot of <paramref name="Accepted"/>; 0 for none.</param>
/// <param name="Accepted">The proposed catalog group.</param>
/// <remarks>The file holds, little-endian: incarnation (4), both ballots (8 each), and if a proposal was accepted its
/// group id (8) and founders. Later versions start with the level and <see cref="IsFounding"/> (1 each).
/// </remarks>
internal sealed record CatalogVote(long Promised, long AcceptedBallot, GroupRecord? Accepted)
{
    public const string FileName = "catalog-vote";
    private const int FormatVersion = 1;
    private const int LevelVersion = 2;
    private const int StandbyVersion = 3;
    private const int GuardedVersion = 4;

    public static CatalogVote None { get; } = new(0, 0, null);

    /// <summary>Gets the level that the node has agreed to. Releases without that level refuse the file.</summary>
    public ClusterLevel Level { get; init; }

    /// <summary>Gets whether it agreed as a founder of a new cluster.</summary>
    public bool IsFounding { get; init; }

    /// <summary>Reads the vote. Of one from before a quorum recovery, only the level counts.</summary>
    /// <exception cref="StorageCorruptedException">The file is damaged.</exception>
    public static CatalogVote Read(IFileSystem files, int incarnation)
    {
        if (ReadFile(files, out int version) is not { } content)
        {
            return None;
        }

        using BinaryReader reader = new(new MemoryStream(content));
        CatalogVote vote = version == FormatVersion
            ? None
            : None with { Level = (ClusterLevel)reader.ReadByte(), IsFounding = reader.ReadBoolean() };
        (int writtenIn, long promised, long accepted) = (reader.ReadInt32(), reader.ReadInt64(), reader.ReadInt64());
        return writtenIn != incarnation ? vote : vote with
        {
            Promised = promised,
            AcceptedBallot = accepted,
            Accepted = accepted == 0 ? null : GroupRecord.OfCatalog(
                new GroupId(reader.ReadInt64()), MembershipCodec.Read(reader.ReadBytes(content.Length))),
        };
    }

    /// <summary>Tells whether a release before 0.5 may have been the last to use a directory, or could be the next.
    /// </summary>
    public static bool AdmitsOldReleases(IFileSystem files) =>
        ReadFile(files, out int version) is null || version < StandbyVersion;

    /// <summary>Makes releases before 0.5 refuse the directory, whose groups are about to leave their formats.
    /// </summary>
    public void LockOutOldReleases(IFileSystem files, int incarnation)
    {
        if (AdmitsOldReleases(files))
        {
            Write(files, incarnation);
        }
    }

    /// <summary>Replaces the file durably.</summary>
    public void Write(IFileSystem files, int incarnation)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write((byte)Level);
        writer.Write(IsFounding);
        writer.Write(incarnation);
        writer.Write(Promised);
        writer.Write(AcceptedBallot);
        if (Accepted is not null)
        {
            writer.Write(Accepted.Id.Value);
            writer.Write(MembershipCodec.Write(Accepted.Founders!));
        }

        int version = Level < ClusterLevel.Guarded ? StandbyVersion : GuardedVersion;
        AtomicFile.Write(files, FileName, version, stream.ToArray());
    }

    private static byte[]? ReadFile(IFileSystem files, out int version)
    {
        version = 0;
        return files.List(string.Empty).Contains(FileName)
            ? AtomicFile.Read(files, FileName, out version, FormatVersion, LevelVersion, StandbyVersion, GuardedVersion)
            : null;
    }
}
