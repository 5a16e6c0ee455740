namespace Replication.Grpc.Wire;

/// <summary>What a gateway sends and a client accepts. A database row can be larger than any value of a store.
/// </summary>
internal static class ResponseLimits
{
    public const int MaxValueBytes = 32 << 20;

    /// <summary>Leaves room for the key, the header and the coverage.</summary>
    public const int MaxMessageBytes = MaxValueBytes + (1 << 20);
}
