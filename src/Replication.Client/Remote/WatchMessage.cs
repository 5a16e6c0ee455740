using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv;

namespace Replication.Grpc.Remote;

/// <summary>A serialized <see cref="ChangesResponse"/>. Watches that receive the same one share its decoded batch.
/// </summary>
internal sealed class WatchMessage(ByteString bytes)
{
    private volatile ChangeBatch? _whole;

    public ByteString Bytes => bytes;

    /// <inheritdoc cref="ChangeConversions.Join"/>
    public ChangeBatch? Join(List<KeyValueChange> changes) =>
        changes.Count > 0 ? Decode(changes) : _whole ??= Decode(changes);

    private ChangeBatch? Decode(List<KeyValueChange> changes) =>
        ChangeConversions.Join(changes, ChangesResponse.Parser.ParseFrom(bytes));
}
