using System.Text.Json;
using Grpc.Core;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Remote;
using Replication.Hosting;

namespace Replication.Grpc;

/// <summary>Exports each group from the first node that can. Keep-alive pings detect a node that goes silent.</summary>
internal sealed class RemoteBackupSource(ReplicationClient client, RemoteMembership membership, EndpointSet endpoints)
    : IBackupSource
{
    public TimeSpan RetryTime => client.CallTimeout;

    public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken cancellationToken) =>
        membership.GetGroupsAsync(includesDormant: true, cancellationToken);

    public async Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken cancellationToken) =>
        StoreInfo.GroupsOf(await client.ListStoresAsync(cancellationToken).ConfigureAwait(false));

    public async Task<IReadOnlyList<ListedGroup>> GetWholeCatalogAsync(CancellationToken cancellationToken) =>
        StoreInfo.GroupsOf(
            await client.StoreCatalog.TryListAllAsync(cancellationToken).ConfigureAwait(false)
            ?? throw new AccessDeniedException(
                "The policy hides some of the catalog's stores or logs from this caller, so a default backup would "
                + "lack them. Name the groups to back up, or grant admin and read on all stores."));

    public ValueTask ReleaseAsync(string store, long holdId, CancellationToken cancellationToken) =>
        client.KeyValueStore(store).HoldHistoryAsync(holdId, 0, TimeSpan.Zero, cancellationToken);

    public async Task<GroupState> ExportAsync(
        ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken cancellationToken)
    {
        ExportGroupRequest message = new()
        {
            Group = request.Group,
            HoldId = request.HoldId,
            HoldMs = (uint)request.Hold.TotalMilliseconds,
            HistoryId = request.HistoryId,
            AfterRevision = request.AfterRevision,
            IncludeFloors = request.IncludesFloors,
            AllowEncryptedSource = request.AllowsEncryptedSource,
            RecordsLayout = true,
            StateOnly = request.IsStateOnly,
            OmitHistory = request.OmitsHistory,
            PreviousLog = request.PreviousLog is not { } log ? null : new()
            {
                HistoryId = log.HistoryId,
                First = log.First,
                Last = log.Last,
                LastTimestamp = log.LastTimestamp,
            },
        };
        List<(Uri Node, Status Status)> failures = [];
        bool hasData = false;

        // Another node would export another state, so it cannot continue a stream.
        IEnumerable<Endpoint> nodes = endpoints.For(request.Group).OrderBy(node => !node.IsEligible);
        foreach (Endpoint node in nodes.TakeWhile(_ => !hasData))
        {
            try
            {
                using AsyncServerStreamingCall<ExportGroupResponse> call = node.NextConnection(isPipelined: false)
                    .Channel.Backups.Export(message, cancellationToken: cancellationToken);
                await foreach (var part in call.ResponseStream.ReadAllAsync(cancellationToken).ConfigureAwait(false))
                {
                    if (part.State.Length > 0)
                    {
                        return JsonSerializer.Deserialize(part.State, ManifestJson.Default.GroupState)!;
                    }

                    hasData = true;
                    node.Used.Record();
                    await write(part.Data.Memory).ConfigureAwait(false);
                }

                failures.Add((node.Address, new Status(StatusCode.DataLoss, "The stream ended early.")));
            }
            catch (RpcException error) when (Denials.Find(error) is { } denial)
            {
                throw denial;
            }
            catch (RpcException error)
                when (error.StatusCode == StatusCode.FailedPrecondition && ErrorDetails.Find(error) is null)
            {
                throw new BackupException(BackupError.EncryptionRequired, error.Status.Detail);
            }
            catch (RpcException error)
            {
                cancellationToken.ThrowIfCancellationRequested();

                // A node that may not forward the export names the replicas, which the next attempt asks first.
                endpoints.Routes.Learn(ErrorDetails.Find(error)?.Route);
                failures.Add(error.StatusCode != StatusCode.OutOfRange ? (node.Address, error.Status)
                    : throw new BackupException(BackupError.FullBackupRequired, error.Status.Detail));
            }
        }

        IEnumerable<string> reasons = failures.GroupBy(each => Describe(each.Status), each => each.Node.Authority)
            .Select(nodes => $"{string.Join(", ", nodes)}: {nodes.Key}");
        bool isUnknown = failures.Count > 0
            && failures.TrueForAll(each => each.Status.StatusCode == StatusCode.NotFound);
        throw new BackupException(
            isUnknown ? BackupError.Invalid : BackupError.Unavailable,
            $"Cannot back up '{request.Group}'. {string.Join(" ", reasons)}");
    }

    private static string Describe(Status status) => status.StatusCode == StatusCode.Unimplemented
        ? "This server has no backups. Back up through a node, not through a gateway."
        : status.DebugException?.GetBaseException().Message ?? status.Detail;
}
