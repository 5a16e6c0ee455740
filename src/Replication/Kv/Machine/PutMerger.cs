using System.IO.Hashing;
using MessagePack;
using Replication.Codecs;
using Replication.Geo.Merging;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Links;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.Machine;

/// <summary>Makes a batch of single puts without a request id.</summary>
/// <remarks>
/// A put has no condition, and one that an index refuses fails alone.
/// No key stands in it twice: a version is the index of an entry, and whoever demands one must be sure of the value.
/// </remarks>
/// <param name="revisions">The engine of a store with revisions, where each put stays a request of its own.</param>
internal sealed class PutMerger(IRevisionEngine? revisions) : ICommandMerger
{
    /// <summary>The most puts of one entry.</summary>
    public const int PutsMax = 128;

    // Of a single put's head: envelope and format, then the count of operations.
    private const int CountAt = 3;
    private const int OperationAt = 4;

    // History keeps replaced values, and one entry may add only a few MiB to it.
    private const int MaxReplacedBytes = 32 << 10;

    /// <summary>The result of one put, without the trailer of a store with revisions.</summary>
    public static readonly byte[] OneDone =
    [
        (byte)CommandResultCode.Applied, (byte)KeyValueStatus.Done,
        MessagePackCode.MinFixArray + 1, MessagePackCode.Nil,
    ];

    private readonly byte[] _mergedHead = revisions is null
        ? [.. Head[..CountAt]]
        : new StoreCommand(StoreCommandKind.MergedPuts, new[] { KeyValueFormat.Version }).ToPayload();

    public static PutMerger Instance { get; } = new(revisions: null);

    private static ReadOnlySpan<byte> Head =>
    [
        CommandEnvelope.Format, (byte)CommandKind.Command, KeyValueFormat.Version, MessagePackCode.MinFixArray + 1,
        MessagePackCode.MinFixArray + 3, (byte)KeyValueOperationKind.Put,
    ];

    /// <inheritdoc/>
    public int CountMergeable(ReadOnlySpan<ReadOnlyMemory<byte>> payloads, int bytesMax)
    {
        // Keys that only hash alike are kept apart too, to no harm.
        Span<uint> keys = stackalloc uint[Math.Min(payloads.Length, PutsMax)];
        Mesh? mesh = (revisions?.PublishedMetadata as StoreHead)?.Geo.Mesh;
        int count = 0;
        int historyBytes = PutsMax * MaxReplacedBytes;
        while (count < keys.Length && payloads[count].Length <= bytesMax
            && TryHashKey(payloads[count], out uint key) && !keys[..count].Contains(key)
            && (mesh is null || IsAllowed(mesh, payloads[count]))
            && !(revisions?.LargestValueBytes > MaxReplacedBytes
                && !Fits(revisions, payloads[count], ref historyBytes)))
        {
            bytesMax -= payloads[count].Length;
            keys[count++] = key;
        }

        return Math.Max(count, 1);
    }

    /// <inheritdoc/>
    public byte[] Merge(ReadOnlySpan<ReadOnlyMemory<byte>> payloads, ReadOnlySpan<byte> stamps = default)
    {
        int bytes = stamps.Length + _mergedHead.Length + MessagePackSize.OfArrayHeader(payloads.Length);
        foreach (ReadOnlyMemory<byte> payload in payloads)
        {
            bytes += payload.Length - OperationAt;
        }

        ExactBufferWriter buffer = new();
        buffer.Begin(bytes);
        StrictWriter writer = new(buffer);
        writer.WriteRaw(stamps);
        writer.WriteRaw(_mergedHead);
        writer.WriteArrayHeader(payloads.Length);
        foreach (ReadOnlyMemory<byte> payload in payloads)
        {
            writer.WriteRaw(payload.Span[OperationAt..]);
        }

        writer.Flush();
        return buffer.Take();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> ResultOfEach(ReadOnlyMemory<byte> result, int part = 0)
    {
        int length = OneDone.Length + StoreResult.TrailerBytes;
        return MixedPutResults.IsOne(result.Span) ? MixedPutResults.ResultOf(result.Span, part)
            : result.Span is not [(byte)CommandResultCode.Applied, (byte)KeyValueStatus.Done, ..] ? result
            : revisions is not null ? result.Slice(part * length, length) : OneDone;
    }

    /// <inheritdoc/>
    public ReadOnlySpan<byte> FirstResultOf(ReadOnlySpan<byte> result) =>
        HasRevision(result) ? result[..(OneDone.Length + StoreResult.TrailerBytes)]
        : MixedPutResults.IsOne(result) ? result[..Math.Min(result.Length, WriteDeduplicator.MaxKeptBytes)]
        : result;

    /// <inheritdoc/>
    public byte[] ResultAfter(ReadOnlySpan<byte> first, int part)
    {
        byte[] result = MixedPutResults.IsOne(first) ? MixedPutResults.ResultOf(first, part) : first.ToArray();
        if (HasRevision(first))
        {
            // Each put takes the next revision.
            Span<byte> revision = result.AsSpan(OneDone.Length);
            LittleEndian.Write(ref revision, LittleEndian.At(revision, 0) + part);
        }

        return result;
    }

    private static bool HasRevision(ReadOnlySpan<byte> result) =>
        result.Length >= OneDone.Length + StoreResult.TrailerBytes && result.StartsWith(OneDone);

    // A put that an active-active link refuses must fail alone.
    private static bool IsAllowed(Mesh mesh, ReadOnlyMemory<byte> payload)
    {
        StrictReader reader = new(payload[OperationAt..]);
        return MergeRefusals.Of(mesh, KeyValueCommandCodec.ReadOperation(ref reader, out _)) == MergeRefusal.None;
    }

    // A value that only the disk knows counts as the largest of the store.
    private static bool Fits(IRevisionEngine engine, ReadOnlyMemory<byte> payload, ref int historyBytes)
    {
        using var state = (EngineSnapshot)engine.CaptureSnapshot();
        ReadOnlyMemory<byte> key = new StrictReader(payload[Head.Length..]).ReadBytesMemory();
        bool isKnown = state.TryFind(KeySpace.User, key.Span, out Row row) != Lookup.WouldBlock;
        historyBytes -= isKnown ? row.ValueBytes : engine.LargestValueBytes;
        return historyBytes >= 0 && row.ValueBytes <= MaxReplacedBytes;
    }

    // Another node may have sent it: what is malformed fails alone.
    private static bool TryHashKey(ReadOnlyMemory<byte> payload, out uint hash)
    {
        hash = 0;
        if (!payload.Span.StartsWith(Head))
        {
            return false;
        }

        try
        {
            StrictReader reader = new(payload[Head.Length..]);
            ReadOnlySpan<byte> key = reader.ReadBytesSpan();
            hash = (uint)XxHash3.HashToUInt64(key);
            return key.Length is >= 1 and <= KeyValueFormat.KeyBytesMax
                && reader.SkipBytes() <= KeyValueFormat.ValueBytesMax && reader.End;
        }
        catch (MessagePackSerializationException)
        {
            return false;
        }
    }
}
