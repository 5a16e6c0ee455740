using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The methods of the Log service.</summary>
internal static class LogMethods
{
    public static readonly RemoteMethod<LogAppendRequest, LogWriteResponse> Append =
        new("Log/Append", CallKind.Write, AccessRule.Write, r => r.Group)
        {
            Pooled = r => r.Value.Memory,
            Id = (r => r.Request, (r, id) => r.Request = id),
            Header = r => r.Header,
        };

    public static readonly RemoteMethod<LogAppendBatchRequest, LogWriteResponse> AppendBatch =
        new("Log/AppendBatch", CallKind.Write, AccessRule.Write, r => r.Group)
        {
            Pooled = r => r.Records is [var first, ..] ? first.Value.Memory : default,
            Id = (r => r.Request, (r, id) => r.Request = id),
            Header = r => r.Header,
        };

    public static readonly RemoteMethod<LogTrimRequest, LogWriteResponse> Trim =
        new("Log/Trim", CallKind.Write, AccessRule.Trim, r => r.Group)
        {
            Id = (r => r.Request, (r, id) => r.Request = id),
            Header = r => r.Header,
        };

    public static readonly RemoteMethod<LogReadRequest, LogReadResponse> Read =
        new("Log/Read", CallKind.Read, AccessRule.Read, r => r.Group) { Reveals = _ => [KeyRange.All] };

    public static readonly RemoteMethod<LogSubscribeRequest, LogReadResponse> Subscribe =
        new("Log/Subscribe", CallKind.Read, AccessRule.Read, r => r.Group) { Reveals = _ => [KeyRange.All] };

    public static readonly RemoteMethod<LogStreamRequest, LogReadResponse> ReadStream =
        new("Log/ReadStream", CallKind.Read, AccessRule.Read, r => r.Group) { Reveals = _ => [KeyRange.All] };

    public static readonly RemoteMethod<LogSeekRequest, LogReadCursor> Seek =
        new("Log/Seek", CallKind.Read, AccessRule.Read, r => r.Group) { Reveals = _ => [KeyRange.All] };

    // This is status, as in a node report. A writer needs the end for a conditional append.
    public static readonly RemoteMethod<LogInfoRequest, LogInfoResponse> GetInfo =
        new("Log/GetInfo", CallKind.Read, AccessRule.Visible, r => r.Group);

    public static readonly RemoteMethod<LogSetRetentionRequest, LogSetRetentionResponse> SetRetention =
        new("Log/SetRetention", CallKind.Write, AccessRule.WriteAdmin, r => r.Group)
        {
            Id = (r => r.Request, (r, id) => r.Request = id),
            StampedName = "StampedWrites/SetRetention",
        };

    // Consumers change no record, so they need no write right and also work on the audit log.
    public static readonly RemoteMethod<LogClaimRequest, LogClaimResponse> ClaimConsumer =
        new("Log/ClaimConsumer", CallKind.RepeatableWrite, AccessRule.Read, r => r.Group)
        {
            Reveals = _ => [KeyRange.All],
            AuditWords = r => [r.Consumer],
        };

    public static readonly RemoteMethod<LogCommitRequest, LogCommitResponse> CommitConsumer =
        new("Log/CommitConsumer", CallKind.RepeatableWrite, AccessRule.Read, r => r.Group)
        {
            Reveals = _ => [KeyRange.All],
            AuditWords = r => [r.Claim?.Consumer ?? ""],
        };

    public static readonly RemoteMethod<LogResetConsumerRequest, LogConsumerResponse> ResetConsumer =
        new("Log/ResetConsumer", CallKind.Write, AccessRule.Admin, r => r.Group)
        {
            Id = (r => r.Request, (r, id) => r.Request = id),
            StampedName = "StampedWrites/ResetConsumer",
            AuditWords = r => [r.Consumer],
        };

    public static readonly RemoteMethod<LogDeleteConsumerRequest, LogConsumerResponse> DeleteConsumer =
        new("Log/DeleteConsumer", CallKind.Write, AccessRule.Admin, r => r.Group)
        {
            Id = (r => r.Request, (r, id) => r.Request = id),
            StampedName = "StampedWrites/DeleteConsumer",
            AuditWords = r => [r.Consumer],
        };

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession =
        new("Log/OpenSession", CallKind.RepeatableWrite, AccessRule.Write, r => r.Group) { Header = r => r.Header };

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession =
        new("Log/CloseSession", CallKind.RepeatableWrite, AccessRule.Write, r => r.Group) { Header = r => r.Header };

    public static RemoteMethod[] All =>
    [
        Append, AppendBatch, Trim, Read, Subscribe, ReadStream, Seek, GetInfo, SetRetention, ClaimConsumer,
        CommitConsumer, ResetConsumer, DeleteConsumer, OpenSession, CloseSession,
    ];
}
