namespace Replication.Etcd.Calls;

/// <summary>Both directions of a streaming call. Each allows one operation at a time.</summary>
/// <param name="ReadAsync">Reads the next request; null when the client has closed its half.</param>
/// <param name="WriteAsync">Sends a response.</param>
internal sealed record EtcdStream<TRequest, TResponse>(
    Func<CancellationToken, ValueTask<TRequest?>> ReadAsync, Func<TResponse, Task> WriteAsync)
    where TRequest : class
{
    public bool IsJson { get; init; }
}
