using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using CopyState = Replication.Grpc.Api.V1.ProtectionReport.Types.State;

namespace Replication.Grpc.Dashboard;

/// <summary>The role of a cluster that has a standby or is one, and what a failover would not keep.</summary>
internal sealed record StandbyView(string Role, long Epoch, IReadOnlyList<string> PeerAddresses)
{
    private const double HighRpo = 30;

    public double? Rpo { get; init; }

    public double? SinceContact { get; init; }

    public bool FailsOverAutomatically { get; init; }

    /// <summary>Gets the groups that are neither copied nor excluded.</summary>
    public IReadOnlyList<CopyView> Unprotected { get; init; } = [];

    public IReadOnlyList<OutboxView> Outboxes { get; init; } = [];

    public IReadOnlyList<string> Problems { get; init; } = [];

    public Condition Health => Rating.Health;

    public string Status => Rating.Status;

    private (Condition Health, string Status)? ClusterRating { get; init; }

    private bool IsRpoUnknown { get; init; }

    // It follows from the lists, so that it tells nothing about the groups that a viewer does not see.
    private (Condition Health, string Status) Rating => ClusterRating
        ?? (Problems.Count > 0 ? (Condition.Warning, "Needs attention")
            : Unprotected.Count > 0 || Outboxes.Count > 0 ? (Condition.Warning, "Partly protected")
            : IsRpoUnknown ? (Condition.Warning, "RPO unknown")
            : Rpo > HighRpo ? (Condition.Warning, "Behind")
            : (Condition.Ok, "Protected"));

    public static StandbyView? Of(Survey survey) => Protection.Of(survey) is not { } report || !report.IsPaired()
        ? null
        : new(SurveyView.NameOf(report.Role) ?? "unknown", report.Epoch, report.PeerEndpoints)
        {
            Rpo = report.HasRpoMs ? report.RpoMs / 1000.0 : null,
            SinceContact = report.HasSinceContactMs ? report.SinceContactMs / 1000.0 : null,
            FailsOverAutomatically = report.FailsOverAutomatically,
            Unprotected = [.. report.Copies.Where(copy => copy.State != CopyState.Copied).Select(ViewOf)],
            Outboxes = [.. report.UnprotectedOutboxes.Select(outbox => new OutboxView(outbox.Store, outbox.Log))],
            Problems = report.Problems,
            IsRpoUnknown = !report.HasRpoMs && report.Copies.Count > 0,
            ClusterRating = report.IsFailingBack ? (Condition.Warning, "Failing back")
                : report.Role == LinkRole.Fenced ? (Condition.Critical, "Fenced")
                : !report.IsCurrent ? (Condition.Idle, "Not reported")
                : report.IsCutOff() ? (Condition.Critical, "No contact")
                : report.Role == LinkRole.Draining ? (Condition.Warning, "Switching")
                : null,
        };

    /// <summary>Makes a copy with only some groups. A problem may name any group.</summary>
    public StandbyView Where(Func<string, bool> isVisible, bool showsProblems) => this with
    {
        Unprotected = [.. Unprotected.Where(copy => isVisible(copy.Name))],
        Outboxes = [.. Outboxes.Where(outbox => isVisible(outbox.Store) && isVisible(outbox.Log))],
        Problems = showsProblems || Problems.Count == 0 ? Problems : [ProtectionReporter.HiddenProblem],
    };

    private static CopyView ViewOf(ProtectionReport.Types.Copy copy)
    {
        (Condition health, string status) = copy.State switch
        {
            CopyState.Unprotected => (Condition.Critical, "Unprotected"),
            CopyState.Copying => (Condition.Warning, "Copying"),
            _ => (Condition.Warning, "Unknown"),
        };
        return new(copy.Group, health, status, copy.Problem is "" ? null : copy.Problem);
    }
}

internal sealed record CopyView(string Name, Condition Health, string Status, string? Error);

internal sealed record OutboxView(string Store, string Log);
