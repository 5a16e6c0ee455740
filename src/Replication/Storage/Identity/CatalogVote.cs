using Replication.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>What a node has promised and accepted while the replicated catalog was founded.</summary>
/// <param name="Promised">The node refuses lower ballots.</param>
/// <param name="AcceptedBallot">The ballot of <paramref name="Accepted"/>; 0 for none.</param>
/// <param name="Accepted">The proposed catalog group.</param>
/// <remarks>The file holds, little-endian: incarnation (4), both ballots (8 each), and if a proposal was accepted its
/// group id (8) and founders.</remarks>
internal sealed record CatalogVote(long Promised, long AcceptedBallot, GroupRecord? Accepted)
{
    public const string FileName = "catalog-vote";
    private const int FormatVersion = 1;

    public static CatalogVote None { get; } = new(0, 0, null);

    /// <summary>Reads the vote. One from before a quorum recovery is void.</summary>
    /// <exception cref="Errors.StorageCorruptedException">The file is damaged.</exception>
    public static CatalogVote Read(IFileSystem files, int incarnation)
    {
        if (!files.List(string.Empty).Contains(FileName))
        {
            return None;
        }

        byte[] content = AtomicFile.Read(files, FileName, FormatVersion);
        using BinaryReader reader = new(new MemoryStream(content));
        (int writtenIn, long promised, long accepted) = (reader.ReadInt32(), reader.ReadInt64(), reader.ReadInt64());
        return writtenIn != incarnation ? None : new(promised, accepted, accepted == 0 ? null : GroupRecord.OfCatalog(
            new GroupId(reader.ReadInt64()), MembershipCodec.Read(reader.ReadBytes(content.Length))));
    }

    /// <summary>Replaces the file durably.</summary>
    public void Write(IFileSystem files, int incarnation)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(incarnation);
        writer.Write(Promised);
        writer.Write(AcceptedBallot);
        if (Accepted is not null)
        {
            writer.Write(Accepted.Id.Value);
            writer.Write(MembershipCodec.Write(Accepted.Founders!));
        }

        AtomicFile.Write(files, FileName, FormatVersion, stream.ToArray());
    }
}
