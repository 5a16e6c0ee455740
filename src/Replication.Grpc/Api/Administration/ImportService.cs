using System.Text.Json;
using Grpc.Core;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Importing;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.Imports</c>. With a policy, the route's rule has checked all keys.</summary>
internal sealed class ImportService(GroupCalls calls, Guid clusterId, bool needsOperator) : Imports.ImportsBase
{
    public override async Task<ImportStepResponse> RunStep(ImportStepRequest request, ServerCallContext context)
    {
        Authorize(context);
        string group = request.Group;
        KeyValueStore store = calls.Find(
            group, "key-value store", WriteOutcome.Rejected, host => host.FindStore(group)?.Replica);
        ImportRequest step = new((ImportStep)request.Step, request.ImportId, request.SourceId, request.SourceRevision)
        {
            Page = request.Page.Memory,
            From = request.From.Memory,
        };
        ImportReply reply = await calls
            .RunAsync(group, WriteOutcome.Rejected, () => new ImportTarget(store).RunAsync(step, context.WorkToken()))
            .ConfigureAwait(false);
        return new() { Revision = reply.Revision, Refusal = reply.Refusal ?? "", ImportedAt = reply.ImportedAt };
    }

    public override async Task<RestoreStepResponse> RunRestoreStep(
        RestoreStepRequest request, ServerCallContext context)
    {
        Authorize(context);
        string group = request.Group;
        RestoreTarget target = calls.Find(
            group, "such restored copy", WriteOutcome.Rejected, host => host.FindRestore(group, request.ContentId));
        RestoreStep step = new(request.ContentId)
        {
            From = request.From.Memory,
            Page = request.Page.Memory,
            Seed = request.Seed is "" ? null : ReadSeed(request.Seed),
            Opens = request.Open,
        };
        RestoreStatus status = await calls
            .RunAsync(group, WriteOutcome.Rejected, () => target.RunAsync(step, context.WorkToken()))
            .ConfigureAwait(false);
        return new()
        {
            Phase = (RestoreStepResponse.Types.Phase)status.Phase,
            Next = ApiConversions.Wrap(status.Next),
            Problem = status.Problem ?? "",
        };
    }

    private static SeedProgress ReadSeed(string json)
    {
        Status malformed = new(StatusCode.InvalidArgument, "The seed is malformed. Use 'backup restore-store'.");
        try
        {
            SeedProgress? seed = JsonSerializer.Deserialize(json, LinkJson.Default.SeedProgress);
            return seed is { At: { Epochs.Length: > 0, Revision: >= 0, Closed: >= 0 } }
                ? seed
                : throw new RpcException(malformed);
        }
        catch (JsonException)
        {
            throw new RpcException(malformed);
        }
    }

    private void Authorize(ServerCallContext context)
    {
        if (needsOperator
            && OperatorCertificate.Authorize(context.GetHttpContext().Connection.ClientCertificate, clusterId)
            is not (null, { IsNone: true }))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"This call requires a certificate that names an operator ({OperatorCertificate.NameOf(clusterId)})."));
        }
    }
}
