using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The calls of a state machine.</summary>
internal static class StateMachineMethods
{
    public static readonly RemoteMethod<ProposeRequest, ProposeResponse> Propose = new(
        static (channel, request, options) => channel.StateMachine.ProposeAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<QueryRequest, QueryResponse> Query = new(
        static (channel, request, options) => channel.StateMachine.QueryAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession = new(
        static (channel, request, options) => channel.StateMachine.OpenSessionAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession = new(
        static (channel, request, options) => channel.StateMachine.CloseSessionAsync(request, options),
        static r => r.Header?.Leader);
}
