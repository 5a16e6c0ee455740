namespace Replication.Grpc.Api.V1;

internal sealed partial class PipelinedCall
{
    /// <summary>Gets or sets the size of a received call, so that it is computed only once.</summary>
    public int ReceivedBytes { get; set; }

    /// <summary>Gets or sets <see cref="PipelinedCalls.AcceptsRuns"/> of the message that brought the call.</summary>
    public bool AcceptsRuns { get; set; }

    public object? Request => request_;

    public TimeSpan? Timeout => TimeoutMs == 0 ? null : TimeSpan.FromMilliseconds(TimeoutMs);

    /// <summary>Adds the session token to this call's answer, unless the client derives it.</summary>
    public void AddSessionToken(PipelinedAnswer to)
    {
        if (!OmitSessionToken)
        {
            (to.Get?.Header ?? to.Write?.Header ?? to.Txn?.Header ?? to.Range?.Header)?.AddSessionToken();
        }
    }
}
