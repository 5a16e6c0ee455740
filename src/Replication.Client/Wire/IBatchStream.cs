namespace Replication.Grpc.Wire;

/// <summary>One end of a duplex gRPC stream, used in batches. One read and one write may run at a time.</summary>
internal interface IBatchStream<TRead, TWrite>
{
    /// <summary>Waits for items, and appends a bounded number of those that have arrived.</summary>
    /// <returns>False at the end of the stream.</returns>
    ValueTask<bool> ReadAsync(List<TRead> items, CancellationToken cancellationToken);

    /// <summary>Sends items in order. Waits while the receiver has no room.</summary>
    Task WriteAsync(List<TWrite> items);
}
