namespace Replication.Grpc.Api.V1;

internal sealed partial class PipelinedCall
{
    /// <summary>Gets or sets the size of a received call, so that it is computed only once.</summary>
    public int ReceivedBytes { get; set; }

    public object? Request => request_;

    public TimeSpan? Timeout => TimeoutMs == 0 ? null : TimeSpan.FromMilliseconds(TimeoutMs);
}
