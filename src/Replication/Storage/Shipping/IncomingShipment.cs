using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Shipping;

/// <summary>Collects a shipment's manifest in memory, and then the files that are not staged yet. One background
/// queue makes all calls that use the disk.</summary>
/// <param name="engine">The folder of the engine that will install it.</param>
/// <param name="directory">Where the files are staged.</param>
/// <param name="manifestBytes">The length of the manifest.</param>
/// <param name="reserveBytes">What must stay free on the disk.</param>
internal sealed class IncomingShipment(TableFolder engine, string directory, int manifestBytes, long reserveBytes)
{
    private readonly IFileSystem _files = engine.Files;
    private byte[] _manifest = [];
    private ShippedFile[] _missing = [];
    private int[] _written = [];

    public int ManifestBytes => manifestBytes;

    public ReadOnlyMemory<byte> EncodedManifest => _manifest.AsMemory(0, manifestBytes);

    /// <summary>Gets whether the manifest is complete, so that chunks now belong to files.</summary>
    public bool IsPlanned { get; private set; }

    /// <summary>Gets the size of the files that were not staged when it was planned.</summary>
    public long MissingBytes { get; private set; }

    /// <summary>Gets the first offset at or after a given one that must be fetched.</summary>
    public long NextNeeded(long offset) => ShipmentLayout.Find(_missing, offset) is int i && i < _missing.Length
        ? Math.Max(offset, _missing[i].Start)
        : long.MaxValue;

    /// <summary>Verifies the manifest, keeps the staged files that it lists, and deletes the others.</summary>
    /// <returns>Whether the disk has space for the rest.</returns>
    /// <exception cref="StorageCorruptedException">It is not the offered manifest.</exception>
    public bool Plan(long digest, long lengthBytes)
    {
        if (ShipmentHash.DigestOf(EncodedManifest.Span) != digest)
        {
            throw new StorageCorruptedException(directory, 0, "the manifest does not match its hash.");
        }

        // These tables are never opened, so the engine's folder must not keep track of them.
        Manifest manifest = ManifestForm.Read(EncodedManifest, new(_files, directory, engine.Cache, engine.Sizes));
        ShippedFile[] all = ShipmentLayout.Of(manifest, manifestBytes);
        if ((all is [.., var last] ? last.End : manifestBytes) != lengthBytes)
        {
            throw new StorageCorruptedException(directory, 0, $"the files do not add up to {lengthBytes} bytes.");
        }

        SortedSet<string> unlisted = new(_files.List(directory).Where(StagedFiles.IsStaged), StringComparer.Ordinal);
        _missing = Array.FindAll(all, file => !unlisted.Remove(StagedFiles.NameOf(file.Table.Info)));
        foreach (string name in unlisted)
        {
            _files.Delete(FilePath.Combine(directory, name));
        }

        _written = new int[_missing.Length];
        MissingBytes = _missing.Sum(file => file.End - file.Start);
        IsPlanned = true;
        return HasSpace(MissingBytes);
    }

    /// <summary>Stores a chunk. Chunks come in any order, each once.</summary>
    /// <returns>Whether the disk had space.</returns>
    /// <exception cref="StorageCorruptedException">It completed a file that does not match its hash.</exception>
    public bool Write(long offset, ReadOnlySpan<byte> chunk)
    {
        long end = offset + chunk.Length;
        if (!IsPlanned)
        {
            if (end > _manifest.Length)
            {
                Array.Resize(ref _manifest, (int)Math.Min(manifestBytes, 2 * end));
            }

            chunk.CopyTo(_manifest.AsSpan((int)offset));
            return true;
        }

        for (int i = ShipmentLayout.Find(_missing, offset); i < _missing.Length && _missing[i].Start < end; i++)
        {
            TableInfo info = _missing[i].Table.Info;
            if (_written[i] == 0 && !HasSpace(info.Length))
            {
                return false;
            }

            (int inFile, Range inChunk) = _missing[i].Overlap(offset, chunk.Length);
            _written[i] += chunk[inChunk].Length;
            WritePart(info, inFile, chunk[inChunk], isLast: _written[i] == info.Length);
        }

        return true;
    }

    private bool HasSpace(long bytes) => _files.GetFreeBytes() - bytes >= reserveBytes;

    private void WritePart(TableInfo info, int offset, ReadOnlySpan<byte> part, bool isLast)
    {
        string path = FilePath.Combine(directory, StagedFiles.NameOf(info));
        using (IFile file = _files.Open(path + StagedFiles.PartialEnding, FileOpenMode.ExistingOrNew))
        {
            file.Write(offset, part);
            if (!isLast)
            {
                return;
            }

            if (file.Length != info.Length || !ShipmentHash.Matches(info, (at, buffer) => file.Read(at, buffer)))
            {
                throw new StorageCorruptedException(path, 0, "the file does not match its hash.");
            }

            file.Sync();
        }

        _files.Rename(path + StagedFiles.PartialEnding, path);
    }
}
