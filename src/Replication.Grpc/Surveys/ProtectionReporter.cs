using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;

namespace Replication.Grpc.Surveys;

/// <summary>Describes what a node knows about its cluster's standby or primary, without waiting.</summary>
internal static class ProtectionReporter
{
    /// <summary>Stands for a problem that may name a group which the caller does not see.</summary>
    public const string HiddenProblem = "Run 'replication standby status' with a right in all stores for the details.";

    /// <returns>Null if the cluster has nothing to do with a standby.</returns>
    public static ProtectionReport? Describe(ReplicaHost host, Func<string, bool> isVisible)
    {
        StandbyStatus? current = host.StandbyAgent.LastStatus;
        return (current ?? host.StandbyAgent.LocalStatus) is { } status
            ? Describe(status, isCurrent: current is not null, isVisible, host.Groups)
            : null;
    }

    /// <param name="status">The node's view.</param>
    /// <param name="isCurrent">Whether it has the groups, as on the catalog's leader.</param>
    /// <param name="isVisible">Tells whether the caller may see a group.</param>
    /// <param name="hosted">The node's groups, which the status may lack.</param>
    public static ProtectionReport Describe(
        StandbyStatus status, bool isCurrent, Func<string, bool> isVisible, params IEnumerable<string> hosted)
    {
        bool seesAll = status.Groups.Select(group => group.Name).Concat(status.Excluded).Concat(hosted).All(isVisible);
        status = isCurrent ? status : status with { Groups = [], UnprotectedOutboxes = [], Rpo = null };
        ProtectionReport report = new()
        {
            Role = LinkResponses.RoleOf(status.Role),
            Epoch = status.Epoch,
            PeerEndpoints = { status.Peer?.Endpoints.Select(at => at.GetLeftPart(UriPartial.Authority)) ?? [] },
            Excluded = { status.Excluded.Where(isVisible) },
            IsFailingBack = status.IsFailingBack,
            PeerRole = LinkResponses.RoleOf(status.PeerRole),
            IsCurrent = isCurrent,
            AcceptsWrites = status.AcceptsWrites,
            FailsOverAutomatically = status.FailsOverAutomatically,
            Problems = { seesAll ? status.Problems : status.Problems.Take(1).Select(_ => HiddenProblem) },
            Copies =
            {
                status.Groups.Where(group => group.State != CopyState.Excluded && isVisible(group.Name))
                    .Select(Describe),
            },
            UnprotectedOutboxes =
            {
                status.UnprotectedOutboxes.Where(outbox => isVisible(outbox.Store) && isVisible(outbox.Log))
                    .Select(outbox => new ProtectionReport.Types.Outbox { Store = outbox.Store, Log = outbox.Log }),
            },
        };
        if (status.Rpo is { } rpo)
        {
            report.RpoMs = (long)Math.Ceiling(rpo.TotalMilliseconds);
        }

        if (status.SinceContact is { } silence)
        {
            report.SinceContactMs = (long)silence.TotalMilliseconds;
        }

        return report;
    }

    private static ProtectionReport.Types.Copy Describe(GroupCopy group)
    {
        ProtectionReport.Types.Copy copy = new()
        {
            Group = group.Name,
            State = group.State switch
            {
                CopyState.Copied => ProtectionReport.Types.State.Copied,
                CopyState.Copying => ProtectionReport.Types.State.Copying,
                CopyState.Unprotected => ProtectionReport.Types.State.Unprotected,
                _ => ProtectionReport.Types.State.Unspecified,
            },
            Problem = group.Problem ?? "",
        };
        if (group.Rpo is { } rpo)
        {
            copy.RpoMs = (long)Math.Ceiling(rpo.TotalMilliseconds);
        }

        return copy;
    }
}
