using System.Net.Security;
using Google.Protobuf;
using Replication.Load.Measuring;

namespace Replication.Load.Systems;

/// <summary>Clients that make plain unary gRPC calls, the same way to every system: what a program in any language
/// would do.</summary>
/// <param name="targets">Where the calls for each store go; clients take turns.</param>
/// <param name="connections">Connections to each node; calls take turns.</param>
/// <param name="put">Makes a put into a store, by its number.</param>
/// <param name="get">Makes a get.</param>
internal sealed class GrpcClients(
    IReadOnlyList<Uri> targets,
    int connections,
    Func<GrpcUnary, int, ByteString, ByteString, Task> put,
    Func<GrpcUnary, int, ByteString, Task> get,
    SslClientAuthenticationOptions? tls = null) : IClients
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(30);
    private readonly Dictionary<Uri, GrpcUnary[]> _connections = targets.Distinct().ToDictionary(
        target => target,
        target => Enumerable.Range(0, connections).Select(_ => new GrpcUnary(target, ConnectTimeout, tls)).ToArray());

    /// <summary>Gets what sets several keys by one call.</summary>
    public Func<GrpcUnary, IReadOnlyList<KeyValuePair<byte[], byte[]>>, Task>? Batch { get; init; }

    /// <summary>How many connections a shape takes.</summary>
    public static int ConnectionsOf(ClientShape shape, int otherwise) =>
        shape.IsPipelined ? shape.Connections : otherwise;

    /// <summary>Ends the measurement unless a result is right.</summary>
    public static void Require(bool isExpected)
    {
        if (!isExpected)
        {
            throw new InvalidOperationException("A call returned an unexpected result.");
        }
    }

    public Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => EndAsync(
        put(At(client), client % targets.Count, UnsafeByteOperations.UnsafeWrap(key),
            UnsafeByteOperations.UnsafeWrap(value)));

    public Task<bool> PutAsync(int client, IReadOnlyList<KeyValuePair<byte[], byte[]>> puts) => EndAsync(
        (Batch ?? throw new NotSupportedException("These clients have no call for several puts."))(At(client), puts));

    public Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key) =>
        EndAsync(get(At(client), client % targets.Count, UnsafeByteOperations.UnsafeWrap(key)));

    public void Dispose()
    {
        foreach (GrpcUnary connection in _connections.Values.SelectMany(c => c))
        {
            connection.Dispose();
        }
    }

    private static async Task<bool> EndAsync(Task call)
    {
        try
        {
            await call;
            return true;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    private GrpcUnary At(int client) =>
        _connections[targets[client % targets.Count]][client / targets.Count % connections];
}
