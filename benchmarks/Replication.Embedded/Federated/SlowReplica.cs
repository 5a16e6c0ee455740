using Replication.Federation;
using Replication.Kv;

namespace Replication.Embedded.Federated;

/// <summary>Counts the gets that a replica receives, and delays a random share of them by 50 ms.</summary>
internal sealed class SlowReplica(IKeyValueReader replica, double slowShare) : IFederatedSource
{
    private long _requests;

    public long Requests => _requests;

    public SourceCapabilities Capabilities { get; } = new(ScanSupport.None, ReadLevel.Linearizable);

    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _requests);
        await Task.Delay(Random.Shared.NextDouble() < slowShare ? 50 : 0, cancellationToken);
        return await replica.GetAsync(key, consistency, cancellationToken);
    }

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) => throw new NotSupportedException();
}
