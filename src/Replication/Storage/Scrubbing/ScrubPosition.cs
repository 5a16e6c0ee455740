using Replication.Codecs;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Scrubbing;

/// <summary>What a scrub keeps across restarts, as numbers of files. Losing it only repeats work.</summary>
/// <param name="Verified">The last file that this pass has verified.</param>
/// <param name="End">The newest file when the pass began, so that it ends under steady writes too.</param>
/// <param name="Suspect">A file in which damage was found; 0 if none.</param>
internal readonly record struct ScrubPosition(long Verified, long End, long Suspect)
{
    public const string FileName = "scrub";
    private const int Version = 1;
    private const int Bytes = 3 * sizeof(long);

    public static ScrubPosition Read(TableFolder folder)
    {
        try
        {
            return folder.Files.List(folder.Directory).Contains(FileName)
                && AtomicFile.Read(folder.Files, PathIn(folder), Version) is { Length: Bytes } content
                    ? new(LittleEndian.At(content, 0), LittleEndian.At(content, 1), LittleEndian.At(content, 2))
                    : default;
        }
        catch (ReplicationException error) when (!FileErrors.IsTemporary(error))
        {
            return default;
        }
    }

    public void Write(TableFolder folder)
    {
        byte[] content = new byte[Bytes];
        Span<byte> rest = content;
        LittleEndian.Write(ref rest, Verified, End, Suspect);
        AtomicFile.Write(folder.Files, PathIn(folder), Version, content);
    }

    private static string PathIn(TableFolder folder) => FilePath.Combine(folder.Directory, FileName);
}
