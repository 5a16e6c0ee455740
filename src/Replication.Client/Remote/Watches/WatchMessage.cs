using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>A serialized <see cref="ChangesResponse"/>. Watches that receive the same one share its decoded batch.
/// </summary>
internal sealed class WatchMessage(ByteString bytes)
{
    private volatile ChangeBatch? _whole;

    public ByteString Bytes => bytes;

    /// <summary>Decodes the message. Returns null if its batch continues in the next one.</summary>
    /// <param name="fragments">The changes of the unfinished batch; null between batches.</param>
    public ChangeBatch? Join(ref List<KeyValueChange>? fragments)
    {
        ChangeBatch? batch = fragments is null ? _whole ??= Decode(fragments = []) : Decode(fragments);
        fragments = batch is null ? fragments : null;
        return batch;
    }

    private ChangeBatch? Decode(List<KeyValueChange> changes) =>
        ChangeConversions.Join(changes, ChangesResponse.Parser.ParseFrom(bytes));
}
