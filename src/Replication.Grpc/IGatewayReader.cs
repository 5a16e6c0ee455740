using Replication.Access;

namespace Replication.Grpc;

/// <summary>The keyspace that a <see cref="GatewayServer"/> serves. Implementations must be thread-safe.</summary>
/// <remarks>The server authenticates callers; the reader must hide and mask keys for
/// <see cref="GatewayRead.Principal"/>. Callers see the message of an <see cref="ArgumentException"/>,
/// <see cref="NotSupportedException"/> or <see cref="ReplicationException"/>.</remarks>
internal interface IGatewayReader
{
    /// <summary>Reads a key.</summary>
    ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
        ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken);

    /// <summary>Reads a page of at most 3 MiB. If it has a position, clients read later pages as snapshots.</summary>
    ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
        RangeQuery query, GatewayRead read, CancellationToken cancellationToken);

    /// <summary>Describes how a key would be read.</summary>
    ValueTask<string> ExplainAsync(ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken);
}

/// <summary>Who reads from a gateway, and how.</summary>
/// <param name="Principal">The caller; null if the gateway has no policy.</param>
/// <param name="Consistency">The level; unspecified if the caller asks for the default.</param>
/// <param name="Partial">The gaps that the caller accepts.</param>
internal sealed record GatewayRead(Principal? Principal, ReadConsistency Consistency, GatewayPartialResults Partial)
{
    /// <summary>Gets how long the caller waits; null for no limit.</summary>
    public TimeSpan? Timeout { get; init; }
}
