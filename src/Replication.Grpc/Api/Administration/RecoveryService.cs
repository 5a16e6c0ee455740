using Grpc.Core;
using Replication.Backup;
using Replication.Cluster.Recovery;
using Replication.Cluster.Recovery.Shell;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Excerpt = Replication.Primitives.Excerpt;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.ClusterRecovery</c>.</summary>
internal sealed class RecoveryService(MembershipApi membership, ApiErrors errors) : ClusterRecovery.ClusterRecoveryBase
{
    private const int MaxLostNodes = 4096;

    public override Task<RecoverResponse> Recover(RecoverRequest request, ServerCallContext context) =>
        RunAsync(context, request.LostNodes, async recovery =>
        {
            RecoveryRequest wanted = errors.Validate("", WriteOutcome.Unspecified, () => Convert(request));
            return Convert(await recovery.RecoverAsync(wanted, context.WorkToken()).ConfigureAwait(false), recovery);
        });

    public override Task<CancelRecoveryResponse> CancelRecovery(
        CancelRecoveryRequest request, ServerCallContext context) => RunAsync(context, [], async recovery =>
        {
            RecoveryRun run = await recovery.CancelAsync(context.WorkToken()).ConfigureAwait(false);
            return new CancelRecoveryResponse
            {
                AdmittedNodes = { run.Admitted.Select(node => node.Value) },
                SurvivingNodes = { run.Nodes.Select(node => node.Value) },
                Unchanged = run.IsNeedless,
                LostNodes = { recovery.GivenUp.Select(node => node.Value) },
            };
        });

    private async Task<T> RunAsync<T>(
        ServerCallContext context, IReadOnlyList<int> lost, Func<RecoveryCalls, Task<T>> call)
    {
        NodeId caller = membership.Authorize(context);
        RecoveryCalls recovery = membership.Host?.Recovery ?? throw errors.Starting("", WriteOutcome.Unspecified);
        if (!caller.IsNone && (!recovery.IsMember(caller) || lost.Contains(caller.Value)))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"Node {caller} is not a surviving member. Use the certificate of an operator or of a survivor."));
        }

        try
        {
            return await call(recovery).ConfigureAwait(false);
        }
        catch (Exception e) when (errors.Explain(e, "", WriteOutcome.Unspecified) is { } explained)
        {
            throw explained;
        }
        catch (ReplicationException e)
        {
            // A backup, its key or the disk space is at fault.
            throw errors.Explain(RecoveryPlanner.Refusal(e.Message), "", WriteOutcome.Unspecified)!;
        }
    }

    private static RecoveryRequest Convert(RecoverRequest request)
    {
        string directory = request.BackupDirectory;
        string? problem = !Guid.TryParse(request.AcceptDataLoss, out Guid consent) && request.AcceptDataLoss.Length > 0
            ? "accept_data_loss must be the cluster's id."
            : directory.Length > 0 && !Path.IsPathFullyQualified(directory)
                ? $"The backup directory is '{directory}'; it must be an absolute path on the node."
            : request.LostNodes.Count > MaxLostNodes ? $"The request names more than {MaxLostNodes} nodes."
            : null;
        if (problem is not null)
        {
            throw new ArgumentException(problem);
        }

        return new([.. request.LostNodes.Select(id => ClusterAdmin.Checked(new(id)))], consent)
        {
            // A refusal quotes an unknown name. A valid one stays whole.
            Empty = [.. request.Empty.Select(Excerpt.OfMessage)],
            Fill = [.. request.Fill.Select(Excerpt.OfMessage)],
            AllowsOtherCluster = request.AllowOtherCluster,
            Backups = directory.Length > 0 ? new DirectoryBackupStorage(directory) : null,
        };
    }

    private static RecoverResponse Convert(RecoveryResult result, RecoveryCalls recovery) => new()
    {
        ClusterId = recovery.ClusterId.ToString(),
        LostNodes = { result.Run.Plan!.Lost.Select(node => node.Value) },
        SurvivingNodes = { result.Run.Nodes.Select(node => node.Value) },
        Groups =
        {
            result.Run.Plan.Groups.Select(
                group => Convert(group, result.Replacements.FirstOrDefault(each => each.Group == group.Name))),
        },
        Resumed = result.Run.IsResumed,
        Unchanged = result.Run.IsNeedless && result.Replacements.Count == 0,
        Warnings =
        {
            result.Replacements.Select(each => each.Owner?.Description).OfType<string>().Distinct(),
            result.Replacements.SelectMany(each => each.Backup?.Choice.Warnings ?? []).Distinct(),
            result.Repeated.Select(
                group => $"The last recovery already replaced '{group}', so it keeps its data. To bring in another "
                    + "backup, use 'replication backup restore-store'."),
            result.Run.Damage,
            result.Run.Unchecked.Select(
                group => $"No survivor has the code of '{group}', so it was not checked. Run 'replication recover' "
                    + "again when they have."),
        },
    };

    private static RecoverResponse.Types.Group Convert(GroupPlan group, Replacement? replacement) => new()
    {
        Name = group.Name,
        SourceNode = group.Source.Value,
        LastTerm = group.Kept.Term.Value,
        LastIndex = group.Kept.Index.Value,
        CommittedIndex = group.Committed.Index.Value,
        WrittenUnixTimeMs = (replacement?.Backup?.Plan.Last.Position.Timestamp ?? group.WrittenAt).UnixMilliseconds,
        Emptied = replacement is { Backup: null },
        Backup = replacement?.Backup?.Choice.Backup.Number ?? 0,
    };
}
