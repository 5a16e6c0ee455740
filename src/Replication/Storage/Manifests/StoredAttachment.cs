using System.Buffers;
using Replication.Sessions;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>The attachment of an engine's newest completed checkpoint. It stays on disk, and the next checkpoint copies
/// the large results that are still needed from there.</summary>
internal sealed class StoredAttachment(ManifestStore store) : IAttachmentStore
{
    private IReadOnlyList<(int At, LargeResult Result)> _next = [];

    // A checkpoint commits its manifest before it completes, and until then offsets are those of this one.
    private PinnedManifest? _previous;

    public int Length { get; private set; }

    public byte[] Read(int offset, int length)
    {
        using PinnedManifest pinned = _previous?.Retain() ?? store.Pin();
        using AttachmentTables.Reader reader = new(pinned.Manifest.Attachment);
        return reader.Read(offset, length);
    }

    public void InsertIntoNext(IReadOnlyList<(int At, LargeResult Result)> results) => _next = results;

    public Func<ReadOnlyMemory<byte>> InsertLater(
        ReadOnlyMemory<byte> rest, IReadOnlyList<(int At, LargeResult Result)> results)
    {
        if (results.Count == 0)
        {
            return () => rest;
        }

        // A checkpoint may move the originals meanwhile.
        (int At, LargeResult Result)[] copies = [.. results.Select(each => (each.At, each.Result.Copy()))];
        PinnedManifest pinned = _previous?.Retain() ?? store.Pin();
        return () =>
        {
            using (pinned)
            {
                ArrayBufferWriter<byte> whole = new(rest.Length + copies.Sum(each => each.Result.Length));
                Join(rest.Span, copies, pinned.Manifest.Attachment, bytes => whole.Write(bytes));
                return whole.WrittenMemory;
            }
        };
    }

    /// <summary>Begins a checkpoint.</summary>
    /// <returns>What writes its attachment on any thread, and what the owner calls once that is committed.</returns>
    public (Func<Table[]> Write, Action Complete) Capture(byte[] rest)
    {
        IReadOnlyList<(int At, LargeResult Result)> results = _next;
        (_next, _previous) = ([], store.Pin());
        Table[] previous = _previous.Manifest.Attachment;
        return (() => Write(rest, results, previous), () => Complete(rest.Length, results));
    }

    /// <summary>Continues with the attachment of the current manifest.</summary>
    public void Reset(int length)
    {
        _previous?.Dispose();
        (_previous, Length) = (null, length);
    }

    private Table[] Write(byte[] rest, IReadOnlyList<(int At, LargeResult Result)> results, Table[] previous)
    {
        int length = rest.Length + results.Sum(each => each.Result.Length);
        using AttachmentTables.Writer writer = new(store.Folder, store.Folder.Generation, length);
        Join(rest, results, previous, writer.Add);
        return writer.Finish();
    }

    private static void Join(
        ReadOnlySpan<byte> rest, IReadOnlyList<(int At, LargeResult Result)> results, Table[] previous,
        Action<ReadOnlySpan<byte>> add)
    {
        using AttachmentTables.Reader reader = new(previous);
        int from = 0;
        foreach ((int at, LargeResult result) in results)
        {
            add(rest[from..at]);
            from = at;
            for (int done = 0; done < result.Length;)
            {
                ReadOnlySpan<byte> some = result.Bytes ?? reader.ReadSome(result.Offset + done, result.Length - done);
                add(some);
                done += some.Length;
            }
        }

        add(rest[from..]);
    }

    private void Complete(int restBytes, IReadOnlyList<(int At, LargeResult Result)> results)
    {
        int inserted = 0;
        foreach ((int at, LargeResult result) in results)
        {
            (result.Bytes, result.Offset) = (null, at + inserted);
            inserted += result.Length;
        }

        Reset(restBytes + inserted);
    }
}
