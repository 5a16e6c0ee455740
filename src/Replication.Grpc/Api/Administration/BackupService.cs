using System.Text.Json;
using Grpc.Core;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Kv.Machine;
using Replication.Storage.Identity;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.Backups</c>.</summary>
internal sealed class BackupService(
    Func<IBackupSource?> source, ApiErrors errors, Guid clusterId, bool needsOperator)
    : Backups.BackupsBase
{
    // An open export keeps old values on the disk, so a client that stops reading must not keep it for ever.
    private static readonly TimeSpan StallTimeout = TimeSpan.FromMinutes(5);

    public override async Task Export(
        ExportGroupRequest request, IServerStreamWriter<ExportGroupResponse> responseStream, ServerCallContext context)
    {
        if (needsOperator && !ForwardedCall.IsFromHost(context)
            && OperatorCertificate.Authorize(context.GetHttpContext().Connection.ClientCertificate, clusterId)
            is not (null, { IsNone: true }))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"A backup requires a certificate that names an operator ({OperatorCertificate.NameOf(clusterId)})."));
        }

        IBackupSource host = source() ?? throw errors.Starting(request.Group, WriteOutcome.Unspecified);
        var hold = TimeSpan.FromMilliseconds(Math.Min(request.HoldMs, KeyValueFormat.MaxUpgradedHoldMilliseconds));
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.WorkToken());
        try
        {
            GroupState state = await host.ExportAsync(
                new(request.Group, request.HoldId, hold, request.HistoryId, request.AfterRevision)
                {
                    IncludesFloors = request.IncludeFloors,
                    AllowsEncryptedSource = request.AllowEncryptedSource,
                    IsStateOnly = request.StateOnly,
                    OmitsHistory = request.OmitHistory,
                    PreviousLog = request.PreviousLog is { } log
                        ? new(log.HistoryId, log.First, log.Last, log.LastTimestamp)
                        : null,
                },
                chunk => SendAsync(new() { Data = ApiConversions.Wrap(chunk) }),
                end.Token).ConfigureAwait(false);
            state = state with { Floors = state.Floors?.Where(floor => IsVisible(floor.Key)).ToDictionary() };
            await SendAsync(new() { State = JsonSerializer.Serialize(state, ManifestJson.Default.GroupState) })
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            StatusCode code = (error as BackupException)?.Error switch
            {
                BackupError.Invalid => StatusCode.NotFound,
                BackupError.FullBackupRequired => StatusCode.OutOfRange,
                BackupError.EncryptionRequired => StatusCode.FailedPrecondition,
                _ => StatusCode.Unavailable,
            };
            throw new RpcException(new Status(code, error.Message));
        }

        bool IsVisible(string store) => store == EpochFloors.AnyStore || Caller.Of(context)?.Sees(store) != false;

        Task SendAsync(ExportGroupResponse message)
        {
            end.CancelAfter(StallTimeout);
            return responseStream.WriteAsync(message, end.Token);
        }
    }
}
