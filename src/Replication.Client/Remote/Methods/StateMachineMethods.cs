using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The methods of the StateMachine service. State machines are never placed.</summary>
internal static class StateMachineMethods
{
    // The result of a command may reveal any part of the state.
    public static readonly RemoteMethod<ProposeRequest, ProposeResponse> Propose =
        new("StateMachine/Propose", CallKind.Write, AccessRule.ReadWrite, r => r.Group)
        {
            IsNodeLocal = true,
            Header = r => r.Header,
        };

    public static readonly RemoteMethod<QueryRequest, QueryResponse> Query =
        new("StateMachine/Query", CallKind.Read, AccessRule.Read, r => r.Group) { IsNodeLocal = true };

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession =
        new("StateMachine/OpenSession", CallKind.RepeatableWrite, AccessRule.Write, r => r.Group)
        {
            IsNodeLocal = true,
            Header = r => r.Header,
        };

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession =
        new("StateMachine/CloseSession", CallKind.RepeatableWrite, AccessRule.Write, r => r.Group)
        {
            IsNodeLocal = true,
            Header = r => r.Header,
        };

    public static RemoteMethod[] All => [Propose, Query, OpenSession, CloseSession];
}
