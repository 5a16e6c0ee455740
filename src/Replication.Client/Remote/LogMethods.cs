using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The calls of a log.</summary>
internal static class LogMethods
{
    public static readonly RemoteMethod<LogAppendRequest, LogWriteResponse> Append = new(
        static (channel, request, options) => channel.Log.AppendAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<LogTrimRequest, LogWriteResponse> Trim = new(
        static (channel, request, options) => channel.Log.TrimAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<LogReadRequest, LogReadResponse> Read = new(
        static (channel, request, options) => channel.Log.ReadAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession = new(
        static (channel, request, options) => channel.Log.OpenSessionAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession = new(
        static (channel, request, options) => channel.Log.CloseSessionAsync(request, options),
        static r => r.Header?.Leader);
}
