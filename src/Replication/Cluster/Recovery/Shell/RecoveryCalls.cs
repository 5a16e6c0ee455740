using System.Diagnostics.CodeAnalysis;
using Replication.Backup;
using Replication.Cluster.Nodes;
using Replication.Cluster.Record.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery.Shell;

/// <summary>What an operator asks of a recovery from lost nodes.</summary>
/// <param name="Lost">The nodes that can never run again.</param>
/// <param name="Consent">The cluster's id to carry the plan out; empty to plan only.</param>
internal sealed record RecoveryRequest(IReadOnlyList<NodeId> Lost, Guid Consent)
{
    /// <summary>Gets the groups without a survivor that start empty.</summary>
    public IReadOnlyList<string> Empty { get; init; } = [];

    /// <summary>Gets the groups without a survivor that start from the newest backup.</summary>
    public IReadOnlyList<string> Fill { get; init; } = [];

    /// <summary>Gets the location of the backups; null for that of the node's schedule.</summary>
    public IBackupStorage? Backups { get; init; }

    /// <summary>Gets whether a backup of an unrelated cluster may fill a group.</summary>
    public bool AllowsOtherCluster { get; init; }
}

/// <summary>What a recovery did or would do.</summary>
/// <param name="Run">Its first run.</param>
/// <param name="Replacements">The sources of the filled and emptied groups.</param>
/// <param name="Repeated">The groups that the last recovery had already filled or emptied as requested.</param>
internal sealed record RecoveryResult(
    RecoveryRun Run, IReadOnlyList<Replacement> Replacements, IReadOnlyList<string> Repeated);

/// <summary>Runs <c>replication recover</c> on a host. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class RecoveryCalls(CatalogContext host, RecoveryLoop loop, CatalogClient client)
{
    private const string Unchanged = "This attempt changed nothing.";
    private const string Unfilled = "The recovery has run, but has not replaced every group: repeat the command.";

    private readonly SemaphoreSlim _calling = new(1);

    public Guid ClusterId => host.Definition.Options.ClusterId;

    public RecoveryProgress Progress => loop.Progress;

    /// <inheritdoc cref="RecoveryAgent.Report"/>
    public ContactReport Contacts => loop.Contacts;

    /// <summary>Gets the survivors whose recovery an operator has overridden on this node.</summary>
    public IEnumerable<NodeId> Overridden => loop.Loss.Overridden;

    /// <summary>Gets the nodes that finished recoveries have given up.</summary>
    public IEnumerable<NodeId> GivenUp => loop.Known.Placement.LostNodes;

    /// <summary>Tells whether a node is in the cluster, as far as this one knows without a majority.</summary>
    public bool IsMember(NodeId node) =>
        loop.Known.Placement.Roster.Find(node) is { State: NodeState.Active } && !Progress.Refused.Contains(node);

    /// <exception cref="ClusterException">The recovery was refused, or is unfinished.</exception>
    /// <exception cref="BackupException">The backup cannot be read.</exception>
    public Task<RecoveryResult> RecoverAsync(RecoveryRequest request, CancellationToken cancellationToken) =>
        AloneAsync(token => RunAsync(request, request.Consent != Guid.Empty, token), cancellationToken);

    /// <summary>Cancels an unfinished recovery, and admits its lost nodes again.</summary>
    /// <exception cref="ClusterException">It is too late, or a survivor does not respond.</exception>
    public Task<RecoveryRun> CancelAsync(CancellationToken cancellationToken) =>
        AloneAsync(token => RequireAsync(loop.CancelAsync(token)), cancellationToken);

    /// <summary>Waits until a cancelled call has stopped writing to the disk.</summary>
    public Task StopAsync() => _calling.WaitAsync();

    private static async Task<RecoveryRun> RequireAsync(Task<RecoveryRun> running, string? effect = null)
    {
        RecoveryRun run = await running.ConfigureAwait(false);
        return run.Failure is { } failure
            ? throw new ClusterException(failure.Error, $"{failure.Message} {effect ?? run.Effect}")
            : run;
    }

    private Task<T> AloneAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        client.RunAsync(
            async token =>
            {
                await _calling.WaitAsync(token).ConfigureAwait(false);
                try
                {
                    return await call(token).ConfigureAwait(false);
                }
                finally
                {
                    loop.IsReplacing = false;
                    _calling.Release();
                }
            },
            cancellationToken);

    private void Check(RecoveryRequest request)
    {
        string? problem = request.Consent != Guid.Empty && request.Consent != ClusterId
            ? $"This is cluster {ClusterId}, but data loss was accepted for cluster {request.Consent}."
            : request.Empty.Intersect(request.Fill).FirstOrDefault() is { } both
                ? $"'{both}' cannot be both filled and emptied."
            : request is { Fill.Count: > 0, Backups: null } && !host.Definition.Options.Backup.IsEnabled
                ? $"Node {host.Self} has no backup schedule. Name the directory of the backups with --from."
            : null;
        if (problem is not null)
        {
            throw RecoveryPlanner.Refusal($"{problem} {Unchanged}");
        }
    }

    private async Task<RecoveryResult> RunAsync(RecoveryRequest request, bool acceptsLoss, CancellationToken token)
    {
        Check(request);
        bool replaces = request.Fill.Count + request.Empty.Count > 0;
        RecoveryRun run =
            await RequireAsync(loop.ExecuteAsync(request.Lost, acceptsLoss && !replaces, token)).ConfigureAwait(false);
        IBackupStorage? scheduled =
            request is { Fill.Count: > 0, Backups: null } ? host.Definition.Options.Backup.OpenStorage() : null;
        using var connection = scheduled as IDisposable;
        LostGroups lost = new(host, loop);
        List<Replacement> replacements = [];
        List<string> repeated = [];
        foreach (string group in request.Fill.Union(request.Empty))
        {
            IBackupStorage? backups = request.Fill.Contains(group) ? request.Backups ?? scheduled : null;
            if (run.IsNeedless && run.Plan!.Groups.All(each => each.Name != group) && Progress.Plan is { } last
                && LostGroups.IsInstalled(last, group, hasBackup: backups is not null))
            {
                repeated.Add(group);
            }
            else if (!LostGroups.IsInstalled(run.Plan!, group, hasBackup: backups is not null))
            {
                replacements.Add(await lost.PlanAsync(run.Plan!, group, backups, token).ConfigureAwait(false));
            }
        }

        if (!request.AllowsOtherCluster && replacements.Find(each => each.Owner is { IsRelated: false }) is { } foreign)
        {
            throw RecoveryPlanner.Refusal(
                $"{foreign.Owner!.Description} Name this cluster's backups with --from. To fill '{foreign.Group}' "
                + $"from that backup anyway, add --allow-other-cluster. {Unchanged}");
        }

        if (acceptsLoss && replaces)
        {
            // The first run records the loss. For the second, each replacement is a survivor like any other.
            loop.IsReplacing = true;
            run = await RequireAsync(loop.ExecuteAsync(request.Lost, acceptsLoss, token)).ConfigureAwait(false);
            foreach (Replacement replacement in replacements)
            {
                await lost.InstallAsync(run.Plan!, replacement, token).ConfigureAwait(false);
            }

            RecoveryRun second =
                await RequireAsync(loop.ExecuteAsync([], acceptsLoss, token), Unfilled).ConfigureAwait(false);
            replacements.RemoveAll(
                each => !second.Plan!.Groups.Any(g => g.Name == each.Group && g.Source == host.Self));
        }

        return new RecoveryResult(run, replacements, repeated);
    }
}
