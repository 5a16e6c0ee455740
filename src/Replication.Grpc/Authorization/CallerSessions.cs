using Grpc.Core;
using Replication.Access.Binding;
using Replication.Access.Rules;
using Replication.Grpc.Api;
using Replication.Sessions;

namespace Replication.Grpc.Authorization;

/// <summary>Binds the retry sessions of logs and state machines, as <see cref="GuardedStore"/> does for stores.
/// </summary>
internal static class CallerSessions
{
    public static RequestId RequestOf(this ServerCallContext context, Api.V1.RequestId? request) =>
        request is not null && Caller.Of(context) is { } caller
            ? caller.Principal.Translate(request.ToStore())
            : request.ToStore();

    public static Func<TimeSpan?, CancellationToken, ValueTask<ClientSession>> Opener(
        this ServerCallContext context, string group, Func<TimeSpan?, CancellationToken, ValueTask<ClientSession>> open,
        Func<long, TimeSpan?, CancellationToken, ValueTask<TimeSpan>> openBound) =>
        Caller.Of(context) is { } caller
        && new AccessCheck(caller.Access, caller.Principal, group, "OpenSession") is { Binds: true } check
            ? (timeout, token) => SessionBinding.OpenAsync(check, openBound, timeout, token)
            : open;

    public static Func<ClientSession, CancellationToken, ValueTask<bool>> Closer(
        this ServerCallContext context, Func<ClientSession, CancellationToken, ValueTask<bool>> close) =>
        Caller.Of(context) is { } caller
            ? (session, token) => close(caller.Principal.Translate(session), token)
            : close;
}
