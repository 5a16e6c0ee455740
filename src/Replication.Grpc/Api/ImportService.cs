using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Kv;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Importing;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>replication.v1.Imports</c>. With a policy, the route's rule has checked all keys.</summary>
internal sealed class ImportService(GroupCalls calls, Guid clusterId, bool needsOperator) : Imports.ImportsBase
{
    public override async Task<ImportStepResponse> RunStep(ImportStepRequest request, ServerCallContext context)
    {
        if (needsOperator
            && OperatorCertificate.Authorize(context.GetHttpContext().Connection.ClientCertificate, clusterId)
            is not (null, { IsNone: true }))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"An import requires a certificate that names an operator ({OperatorCertificate.NameOf(clusterId)})."));
        }

        string group = request.Group;
        KeyValueStore store = calls.Find(
            group, "key-value store", WriteOutcome.Rejected, host => host.FindStore(group)?.Inner as KeyValueStore);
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
}
