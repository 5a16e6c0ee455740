using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv.Importing;

namespace Replication.Grpc.Remote;

/// <summary>Sends the steps of an import from etcd.</summary>
internal sealed class RemoteImport(string group, StoreCalls calls)
{
    public ValueTask<ImportReply> RunAsync(ImportRequest step, CancellationToken cancellationToken)
    {
        ImportStepRequest request = new()
        {
            Group = group,
            Step = (ImportStepRequest.Types.Step)step.Step,
            ImportId = step.Id,
            SourceId = step.SourceId,
            SourceRevision = step.SourceRevision,
            Page = ApiConversions.Wrap(step.Page),
            From = ApiConversions.Wrap(step.From),
        };
        return calls.WriteAsync(StoreMethods.Import, request, ReplyOf, cancellationToken);
    }

    private static ImportReply ReplyOf(ImportStepResponse response) =>
        new(response.Revision, response.Refusal is "" ? null : response.Refusal) { ImportedAt = response.ImportedAt };
}
