using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>Collects what the rules need: two surveys, then the hashes of each store and log. It writes nothing.
/// </summary>
internal sealed class Examination(ClusterSurvey cluster, DoctorOptions options, TimeProvider time)
{
    /// <exception cref="ReplicationException">No endpoint responded, or the access policy refused the caller.
    /// </exception>
    /// <exception cref="ArgumentException">There is no such group, or the endpoints are of several clusters.
    /// </exception>
    public async Task<Diagnosis> RunAsync(CancellationToken cancellationToken = default)
    {
        cluster.Request.IncludePlan = true;
        Survey before = await SurveyAsync(cancellationToken).ConfigureAwait(false);
        if (options.Group is { } name && !before.Groups.Any(group => Survey.Matches(group, name)))
        {
            throw new ArgumentException(
                $"There is no store '{name}'. The groups are: "
                    + $"{string.Join(", ", before.Groups.Select(Survey.StoreOf).Distinct())}.");
        }

        await Task.Delay(options.Sample, time, cancellationToken).ConfigureAwait(false);
        Survey after = await SurveyAsync(cancellationToken).ConfigureAwait(false);
        GroupHealth[] groups =
        [
            .. after.Groups.Where(group => Survey.Matches(group, options.Group))
                .Select(group => new GroupHealth(before, after, group)),
        ];
        List<DataComparison> comparisons = [];
        List<SkippedCheck> skipped = [];
        foreach (GroupHealth group in groups)
        {
            if (WhyNotApplicable(group) is { } reason)
            {
                skipped.Add(new($"The data was not compared. {reason}", IsExpected: true) { Groups = [group.Name] });
            }
            else
            {
                comparisons.Add(await CompareAsync(after, group, cancellationToken).ConfigureAwait(false));
            }
        }

        if (after.Placement.Groups.Count > 0 && comparisons.Any(comparison => comparison.Failures.Count > 0))
        {
            await RepeatForMovedAsync(after, comparisons, cancellationToken).ConfigureAwait(false);
        }

        return Diagnosis.Of(before, after, groups, comparisons, skipped, options.Horizon);
    }

    private static IEnumerable<Member> ReplicasOf(GroupHealth group) =>
        group.Members.Where(member => member.Role != Member.Types.Role.Witness);

    private static string? ObstacleOf(SurveyedNode? node, GroupHealth group, Member member) => node switch
    {
        null or { Report: null } => "The node sent no report.",
        _ when group.IsDormantOn(member.NodeId) => "The replica is dormant.",
        _ when group.DamageOf(member.NodeId) is not null => "The replica is damaged.",
        _ => group.LagOf(member) is null ? null : "The replica is behind.",
    };

    private string? WhyNotApplicable(GroupHealth group) =>
        !options.ComparesData ? "The comparison is turned off."
        : group.View.Kind == GroupReport.Types.Kind.StateMachine ? "A custom state machine has no data hash."
        : ReplicasOf(group).Count() < 2 ? "There is no second replica."
        : null;

    private async Task<Survey> SurveyAsync(CancellationToken cancellationToken)
    {
        Survey survey = await cluster.RunAsync(options.Timeout, cancellationToken).ConfigureAwait(false);

        // A faulted node is about to close its port.
        survey = new([.. survey.Nodes.Select(node => node.Report is { Fault.Length: > 0 } report
            ? node with { State = NodeState.Unreachable, Report = null, Error = report.Fault }
            : node)]);
        return survey.Nodes.Any(node => node.Report is not null) ? survey
            : survey.Nodes.FirstOrDefault(node => node.State == NodeState.Denied) is { } denied
                ? throw new AccessDeniedException(denied.Error!)
            : throw survey.ToException();
    }

    // A replica may have moved away between the survey and its turn.
    private async Task RepeatForMovedAsync(
        Survey old, List<DataComparison> comparisons, CancellationToken cancellationToken)
    {
        Survey now = await SurveyAsync(cancellationToken).ConfigureAwait(false);
        foreach (GroupReport view in now.Groups.Where(view => view.Members.Placed))
        {
            int index = comparisons.FindIndex(comparison => comparison.Group == view.Status.Group);
            if (index >= 0 && comparisons[index] is { Mismatches: [], Damaged.Count: 0, Failures: var failures }
                && failures.Keys.Except(view.Members.Members.Select(member => member.NodeId)).Any())
            {
                comparisons[index] =
                    await CompareAsync(now, new(old, now, view), cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async Task<DataComparison> CompareAsync(
        Survey survey, GroupHealth group, CancellationToken cancellationToken)
    {
        Dictionary<int, string> failures = [];
        List<ReplicaHasher> replicas = [];
        try
        {
            foreach (Member member in ReplicasOf(group))
            {
                SurveyedNode? node = survey.Find(member.NodeId);
                if (ObstacleOf(node, group, member) is { } obstacle)
                {
                    failures[member.NodeId] = obstacle;
                }
                else
                {
                    replicas.Add(new(member.NodeId, cluster.ChannelTo(node!)!, options.Timeout, cancellationToken));
                }
            }

            DataComparer comparer = new(group.Name, time);
            DataComparison result = await comparer.CompareAsync(replicas).ConfigureAwait(false);
            return result with { Failures = failures.Concat(result.Failures).ToDictionary() };
        }
        finally
        {
            await Task.WhenAll(replicas.Select(replica => replica.DisposeAsync().AsTask())).ConfigureAwait(false);
        }
    }
}
