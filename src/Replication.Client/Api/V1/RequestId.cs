namespace Replication.Grpc.Api.V1;

internal sealed partial class RequestId
{
    /// <summary>The session id that marks a stamp. Releases before 0.4 reject it as invalid.</summary>
    public const long StampSession = -1;

    public bool IsStamp => SessionId == StampSession;
}
