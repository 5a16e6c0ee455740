using Google.Protobuf;
using Replication.Access;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Serializes batches of changes, once for watches that receive the same one. Thread-safe.</summary>
internal sealed class ChangeEncoder
{
    // Bounds the cache at 16 MiB, and at 1/128 of the heap.
    private static readonly long MaxCachedBytes =
        Math.Min(512 << 10, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4096);

    private readonly Entry?[] _recent = new Entry?[32];

    /// <summary>Gets the serialized <see cref="ChangesResponse"/> messages of a batch. If rights have filtered it,
    /// only watches with the same rights share it.</summary>
    public IEnumerable<ByteString> Encode(ChangesRequest request, ChangeBatch batch, StoreRights? filter = null)
    {
        long first = batch.Changes.Count == 0 ? 0 : batch.Changes[0].Revision;
        BatchId id = new(request.Keys, request.IncludePrevious, first, batch.Position, batch.HasMore, filter);
        int slot = HashCode.Combine(first, batch.Revision, filter) & (_recent.Length - 1);
        if (_recent[slot] is { } known && known.Id == id)
        {
            yield return known.Message;
            yield break;
        }

        bool isWhole = true;
        foreach (ChangesResponse response in ChangeConversions.Split(batch))
        {
            ByteString message = response.ToByteString();
            isWhole &= !response.Fragment;

            // The enumerator keeps the response alive while the watch waits for its client.
            response.Changes.Clear();
            if (isWhole && message.Length <= MaxCachedBytes)
            {
                _recent[slot] = new Entry(id, message);
            }

            yield return message;
        }
    }

    // History is immutable, so these determine the contents of a batch.
    private readonly record struct BatchId(
        KeySelector? Keys, bool IncludePrevious, long FirstRevision, StorePosition End, bool HasMore,
        StoreRights? Filter);

    private sealed record Entry(BatchId Id, ByteString Message);
}
