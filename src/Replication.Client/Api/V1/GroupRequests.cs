namespace Replication.Grpc.Api.V1;

/// <summary>A request that clients route, and nodes forward, to a replica of its group.</summary>
internal interface IGroupRequest
{
    string Group { get; set; }
}

/// <summary>A request that a forwarding node may repeat after its response was lost.</summary>
internal interface IGroupRead : IGroupRequest;

internal sealed partial class CommitBatchRequest : IGroupRequest
{
    string IGroupRequest.Group { get => Batch?.Group ?? ""; set => Batch.Group = value; }
}

internal sealed partial class AppendRequest : IGroupRequest;
internal sealed partial class BatchRequest : IGroupRequest;
internal sealed partial class ChangeMembersRequest : IGroupRequest;
internal sealed partial class ChangesRequest : IGroupRead;
internal sealed partial class CloseSessionRequest : IGroupRequest;
internal sealed partial class CompactRequest : IGroupRequest;
internal sealed partial class CompareAndSetRequest : IGroupRequest;
internal sealed partial class CreateActiveActiveRequest : IGroupRequest;
internal sealed partial class CreateLinkRequest : IGroupRequest;
internal sealed partial class DeleteRequest : IGroupRequest;
internal sealed partial class DivergenceRequest : IGroupRequest;
internal sealed partial class ExportGroupRequest : IGroupRead;
internal sealed partial class GetMembersRequest : IGroupRead;
internal sealed partial class GetOutcomeRequest : IGroupRead;
internal sealed partial class GetRequest : IGroupRead;
internal sealed partial class GrantLeaseRequest : IGroupRequest;
internal sealed partial class HoldRequest : IGroupRequest;
internal sealed partial class ImportStepRequest : IGroupRequest;
internal sealed partial class LeaseRequest : IGroupRequest;
internal sealed partial class LinkRequest : IGroupRequest;
internal sealed partial class LinkStatusRequest : IGroupRead;
internal sealed partial class ListLeasesRequest : IGroupRead;
internal sealed partial class LogAppendBatchRequest : IGroupRequest;
internal sealed partial class LogAppendRequest : IGroupRequest;
internal sealed partial class LogClaimRequest : IGroupRequest;
internal sealed partial class LogCommitRequest : IGroupRequest;
internal sealed partial class LogDeleteConsumerRequest : IGroupRequest;
internal sealed partial class LogInfoRequest : IGroupRead;
internal sealed partial class LogReadRequest : IGroupRead;
internal sealed partial class LogResetConsumerRequest : IGroupRequest;
internal sealed partial class LogSeekRequest : IGroupRead;
internal sealed partial class LogSetRetentionRequest : IGroupRequest;
internal sealed partial class LogStreamRequest : IGroupRead;
internal sealed partial class LogSubscribeRequest : IGroupRead;
internal sealed partial class LogTrimRequest : IGroupRequest;
internal sealed partial class NamedLinkRequest : IGroupRequest;
internal sealed partial class OpenSessionRequest : IGroupRequest;
internal sealed partial class PutRequest : IGroupRequest;
internal sealed partial class RaiseEpochRequest : IGroupRequest;
internal sealed partial class RangeRequest : IGroupRead;
internal sealed partial class ReadConflictsRequest : IGroupRead;
internal sealed partial class RemoveLinkPeerRequest : IGroupRequest;
internal sealed partial class ScanRequest : IGroupRead;
internal sealed partial class TransferLeadershipRequest : IGroupRequest;
internal sealed partial class TxnRequest : IGroupRequest;
internal sealed partial class UpdateLinkRequest : IGroupRequest;
