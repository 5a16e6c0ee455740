namespace Replication.Grpc.Api.V1;

internal sealed partial class RequestId
{
    /// <summary>The session id that marks a stamp.</summary>
    public const long StampSession = -1;

    public bool IsStamp => SessionId == StampSession;
}
