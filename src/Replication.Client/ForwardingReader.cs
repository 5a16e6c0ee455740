using Replication.Access;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;

namespace Replication;

/// <summary>Reads a remote store with the rights of a gateway's caller. Thread-safe.</summary>
/// <remarks>Changes and watches throw <see cref="NotSupportedException"/>.</remarks>
public sealed class ForwardingReader : IKeyValueHistory
{
    private readonly string _name;
    private readonly StoreCalls _calls;
    private readonly string _identity;

    internal ForwardingReader(string name, StoreCalls calls, Principal principal) =>
        (_name, _calls, _identity) = (name, calls, principal.Serialize());

    /// <inheritdoc/>
    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        GetRequest request = ReadRequests.Get(_name, key, consistency);
        request.OnBehalfOf = _identity;
        return _calls.ReadAsync(
            KeyValueMethods.Get, request, CallKinds.Of(consistency), ReadConversions.ToStore, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        _calls.ScanAsync(new() { From = from, To = to }, limit, consistency, _identity, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        return _calls.ReadRangeAsync(query, consistency, _identity, cancellationToken);
    }

    ValueTask<ChangeBatch> IKeyValueHistory.ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        throw NotForwarded();

    IAsyncEnumerable<ChangeBatch> IKeyValueHistory.WatchAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        throw NotForwarded();

    private static NotSupportedException NotForwarded() => new("Only gets and scans can carry a forwarded identity.");
}
