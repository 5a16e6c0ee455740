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

    public static readonly RemoteMethod<LogAppendBatchRequest, LogWriteResponse> AppendBatch = new(
        static (channel, request, options) => channel.Log.AppendBatchAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<LogInfoRequest, LogInfoResponse> GetInfo = new(
        static (channel, request, options) => channel.Log.GetInfoAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogSeekRequest, LogReadCursor> Seek = new(
        static (channel, request, options) => channel.Log.SeekAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogSetRetentionRequest, LogSetRetentionResponse> SetRetention = new(
        static (channel, request, options) => channel.Log.SetRetentionAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogClaimRequest, LogClaimResponse> ClaimConsumer = new(
        static (channel, request, options) => channel.Log.ClaimConsumerAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogCommitRequest, LogCommitResponse> CommitConsumer = new(
        static (channel, request, options) => channel.Log.CommitConsumerAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogResetConsumerRequest, LogConsumerResponse> ResetConsumer = new(
        static (channel, request, options) => channel.Log.ResetConsumerAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LogDeleteConsumerRequest, LogConsumerResponse> DeleteConsumer = new(
        static (channel, request, options) => channel.Log.DeleteConsumerAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession = new(
        static (channel, request, options) => channel.Log.OpenSessionAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession = new(
        static (channel, request, options) => channel.Log.CloseSessionAsync(request, options),
        static r => r.Header?.Leader);
}
