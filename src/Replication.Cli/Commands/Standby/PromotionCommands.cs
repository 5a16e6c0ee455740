using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;

namespace Replication.Cli.Commands;

/// <summary>Makes a standby cluster the primary.</summary>
internal static class PromotionCommands
{
    private static readonly Option<bool> DryRun =
        CommandLine.Flag("--dry-run", "show what a failover would keep, and change nothing");

    private static readonly Option<bool> PrimaryIsStopped = CommandLine.Flag(
        "--primary-is-stopped", "go ahead without the arbiter; gives up the guarantee of one primary");

    public static Command Switchover() => StandbyCommands.Define(
        new("switchover", "Make this standby the primary without losing a write."),
        async (context, standby) => await PromoteAsync(
            context, await StandbyCommands.GetPairedStatusAsync(standby), standby.SwitchoverAsync()));

    public static Command Failover() => StandbyCommands.Define(
        new("failover", "Make this standby the primary now. Can lose writes.")
        {
            DryRun, Confirmation.Yes, LinkCommands.Force, PrimaryIsStopped,
        },
        FailoverAsync);

    private static async Task FailoverAsync(ClientContext context, StandbyCluster standby)
    {
        ParseResult parsed = context.Arguments;
        FailoverOptions options = new()
        {
            Force = parsed.GetValue(LinkCommands.Force),
            IsPrimaryStopped = parsed.GetValue(PrimaryIsStopped),
        };
        StandbyStatus status = await StandbyCommands.GetPairedStatusAsync(standby);
        string[] plan = [StandbyText.Summary(status), .. PlanOf(status, options)];
        if (parsed.GetValue(DryRun))
        {
            StandbyCommands.Print(context, [.. plan, "This was a dry run. Nothing changed."], StandbyJson.Plan(status));
            return;
        }

        // The status may be out of date, so no role skips the question.
        Array.ForEach(plan[..^1], line => Console.Error.WriteLine(DataText.Printable(line)));
        Confirmation.Require(parsed, plan[^1]);
        await PromoteAsync(context, status, standby.FailoverAsync(options));
        LinkCommands.Warn(options.IsPrimaryStopped ? LinkCommands.Unguarded : null);
    }

    private static IEnumerable<string> PlanOf(StandbyStatus status, FailoverOptions options)
    {
        if (status is { Role: GeoRole.Primary, AcceptsWrites: true })
        {
            yield return "A failover changes nothing on a primary. To replace it, give the standby's --endpoints.";
            yield break;
        }

        yield return "A failover makes this cluster the primary. Writes that it has not received from "
            + $"{StandbyText.PeerOf(status)} are lost; a later 'standby failback' there lists them.";
        yield return "There is no common cut: each store, log and partition keeps its own prefix of the writes.";
        foreach (string line in StandbyText.Findings(status))
        {
            yield return line;
        }

        GroupCopy[] lacking = [.. status.Groups.Where(StandbyText.LacksCopy)];
        if (lacking.Where(group => group.Revision is not null).Select(group => group.Name).ToArray() is [_, ..] old)
        {
            yield return "These continue from the data that they have here, which may lack writes of any age: "
                + $"{GroupNames.Join(old)}.";
        }

        if (lacking.Any(group => group.Revision is null))
        {
            yield return "A group without a complete copy serves nothing until a failback fills it, or 'standby update "
                + "--empty' empties it.";
        }

        if (status.Excluded.Count > 0)
        {
            yield return $"Excluded, and so not copied: {string.Join(", ", status.Excluded)}.";
        }

        yield return status.Arbiter switch
        {
            null => "There is no arbiter, so the other cluster accepts writes until it hears from this one.",
            _ when options.IsPrimaryStopped => "--primary-is-stopped gives up the guarantee of one primary. If the "
                + "arbiter cannot be reached and the other cluster runs, both acknowledge writes.",
            { LeaseDuration: var lease } when options.Force =>
                $"Writes stop in both clusters for up to {LinkText.Duration(lease)}.",
            _ => "The arbiter refuses this while the other cluster renews its lease, unless you add --force.",
        };
        yield return "If both clusters are reachable, use 'standby switchover', which loses nothing.";
    }

    private static async Task PromoteAsync(ClientContext context, StandbyStatus before, Task<ClusterPromotion> work)
    {
        (long epoch, TimeSpan? rpo, IReadOnlyList<string> unavailable) =
            await StandbyCommands.WaitAsync(context, "Promoting", work, before.Peer, before.Arbiter?.Cluster);
        bool isChanged = before.Role != GeoRole.Primary || before.Epoch != epoch;
        List<string> lines =
        [
            isChanged
                ? $"This cluster is the primary in epoch {epoch}. RPO: {LinkText.Duration(rpo)}."
                : $"Nothing changed: this cluster is already the primary in epoch {epoch}. To promote the standby, "
                    + "give its --endpoints.",
        ];
        if (unavailable.Count > 0)
        {
            lines.Add($"Unavailable for lack of a complete copy: {GroupNames.Join(unavailable)}. 'standby failback' on "
                + "the old primary fills them, and 'standby update --empty NAME' starts one empty.");
        }

        StandbyCommands.Print(context, lines, new JsonObject
        {
            ["epoch"] = epoch,
            ["rpoMs"] = LinkText.Milliseconds(rpo),
            ["changed"] = isChanged,
            ["unavailable"] = unavailable.ToJsonArray(),
        });
    }
}
