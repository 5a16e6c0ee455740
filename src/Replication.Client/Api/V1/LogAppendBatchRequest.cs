namespace Replication.Grpc.Api.V1;

internal sealed partial class LogAppendBatchRequest
{
    /// <summary>Gets or sets what a node has parsed in place of <see cref="Records"/>. Generated code does not see it.
    /// </summary>
    public IReadOnlyList<LogMessage>? Encoded { get; set; }

    /// <summary>Moves <see cref="Encoded"/> to <see cref="Records"/>, so that the request can be sent on.</summary>
    public void Decode()
    {
        Records.Add(Encoded?.Select(record => record.ToApi(record.Value)) ?? []);
        Encoded = null;
    }
}
