using Replication.Storage.Manifests;

namespace Replication.Storage.Shipping;

/// <summary>Reads a pinned manifest and its files as one range of bytes. It writes nothing.</summary>
internal sealed class OutgoingShipment : IDisposable
{
    private readonly PinnedManifest _pinned;
    private readonly ReadOnlyMemory<byte> _manifest;
    private readonly ShippedFile[] _files;
    private volatile bool _isDamaged;

    /// <summary>Takes over a pin.</summary>
    public OutgoingShipment(PinnedManifest pinned)
    {
        _pinned = pinned;
        _manifest = ManifestForm.Write(Manifest);
        _files = ShipmentLayout.Of(Manifest, ManifestBytes);
        Digest = ShipmentHash.DigestOf(_manifest.Span);
    }

    public Manifest Manifest => _pinned.Manifest;

    public int ManifestBytes => _manifest.Length;

    public long LengthBytes => ManifestBytes + _pinned.FileBytes;

    public long Digest { get; }

    public bool IsDamaged => _isDamaged;

    /// <summary>Reads a chunk; null once a file was found damaged, which its table folder has then recorded.</summary>
    public byte[]? TryRead(long offset, int length)
    {
        try
        {
            return _isDamaged ? null : Read(offset, (int)Math.Clamp(LengthBytes - offset, 0, length));
        }
        catch (StorageCorruptedException)
        {
            _isDamaged = true;
            return null;
        }
    }

    public void Dispose() => _pinned.Dispose();

    private byte[] Read(long offset, int length)
    {
        byte[] chunk = GC.AllocateUninitializedArray<byte>(length);
        if (offset < ManifestBytes)
        {
            _manifest.Slice((int)offset, Math.Min(length, ManifestBytes - (int)offset)).CopyTo(chunk);
        }

        for (int i = ShipmentLayout.Find(_files, offset); i < _files.Length && _files[i].Start < offset + length; i++)
        {
            ShippedFile file = _files[i];
            (int inFile, Range inChunk) = file.Overlap(offset, length);

            // A receiver that rejects a file asks for its start again, so later damage is found here too.
            if (inFile == 0 && !ShipmentHash.Matches(file.Table.Info, file.Table.ReadUnverified))
            {
                throw file.Table.Damaged(0, "the file does not match its hash");
            }

            file.Table.ReadUnverified(inFile, chunk.AsSpan(inChunk));
        }

        return chunk;
    }
}
