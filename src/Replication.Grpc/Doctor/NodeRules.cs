using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Grpc.Surveys;
using static System.FormattableString;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about nodes: whether they run, and their disks, clocks, certificates and versions. Pure.
/// </summary>
internal static class NodeRules
{
    // One slow moment of an otherwise idle node, such as its start, is not a slow disk.
    private const int MinFlushSeconds = 3;

    private static readonly TimeSpan SlowFlush = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan HangingFlush = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxSkew = TimeSpan.FromMilliseconds(500);

    public static IEnumerable<Finding> Check(Survey before, Survey after, IReadOnlyList<GroupHealth> groups) =>
        after.Nodes
            .SelectMany(node => Running(node, after).Concat(Disk(node)).Concat(Certificates(node)).Concat(Jump(node))
                .Concat(FileRules.Check(node)).Concat(Encryption(node)).Concat(EtcdPort(node))
                .Select(finding => finding with { Nodes = [node.Id] }))
            .Concat(Clocks(before, after)).Concat(Versions(after)).Concat(Outsiders(before, after))
            .Concat(MixedEncryption(after));

    /// <summary>Lists the nodes that run but do not tell enough to be checked.</summary>
    public static IEnumerable<SkippedCheck> Skipped(Survey survey) =>
        from node in survey.Nodes
        where node.State is NodeState.Denied || (!node.WasAsked && !survey.IsDown(node.Id))
        select new SkippedCheck(
            node.WasAsked ? $"The node refused the report: {node.Error}"
                : $"The node could not be asked. {node.Error} Give each node's own address in --endpoints.",
            IsExpected: false)
        { Nodes = [node.Id] };

    public static bool IsDiskHanging(NodeReport report) =>
        report.Flushes is { } flushes && TimeSpan.FromMicroseconds(flushes.StalledUs) >= HangingFlush;

    private static IEnumerable<Finding> Running(SurveyedNode node, Survey survey)
    {
        if (node.State == NodeState.Unreachable && (node.WasAsked || survey.IsDown(node.Id))
            && !survey.IsGivenUp(node.Id))
        {
            bool isHeard = !survey.IsDown(node.Id);
            yield return new(
                FindingKind.UnreachableNode, isHeard ? Severity.Warning : Severity.Critical,
                node.IsStarting ? $"Node {node.Id} does not serve at {node.Address}: {node.Error}"
                : (node.WasAsked
                    ? $"Node {node.Id} did not respond at {node.Address}"
                        + $"{(isHeard ? ", although its peers hear from it" : "")}: {node.Error}"
                    : $"The nodes that reported do not hear from node {node.Id}.")
                    + ConnectionRules.Refusal(survey, node.Id),
                isHeard
                    ? "Check the node's advertised address, and the network and TLS settings of this machine."
                    : HowToBringBack(node, survey));
        }
    }

    private static string HowToBringBack(SurveyedNode node, Survey survey) =>
        RecordRules.IsNamedAsLost(survey, node.Id)
            ? "Do not start the node: an unfinished recovery names it as lost. Resolve that first."
        : survey.Nodes.Any(other => other.Report?.Record?.OverriddenNodes.Contains(node.Id) == true)
            ? "Do not start the node with its old directory: it continues a recovery that was overridden. Instead, "
                + HowToReplace(node, survey)
        : RecordRules.IsRecovering(survey)
            ? "Unless the unfinished recovery names the node as lost, start it: the recovery needs every other node. "
                + "If it is lost for good too, add it to --lost-nodes when you repeat the recovery."
        : node.IsStarting
            ? "If it is starting, wait. If it is empty, check the path of its data directory. If its data is lost, "
                + HowToReplace(node, survey)
        : "Start the node, or check its log, its address and the network. If it is lost for good, "
            + HowToReplace(node, survey);

    private static string HowToReplace(SurveyedNode node, Survey survey) =>
        RecordRules.RecoveryOf(survey) ?? RecordRules.RecordOf(survey) switch
        {
            null when survey.Placement.Groups.Count > 0 =>
                "replace it with 'replication node add', 'drain' and 'remove'.",
            null => "replace it with 'replication members'.",
            { } record when record.JoiningNodes.Contains(node.Id) =>
                $"end its unfinished addition with 'replication node remove {node.Id}'.",
            _ when FindLostMajority(node.Id, survey) is [_, ..] lost => RecordRules.RecoveryWithout(lost),
            _ => $"replace it with 'replication node replace {node.Id} ADDRESS'.",
        };

    // A replacement would never get the replica of a group without a majority.
    private static int[] FindLostMajority(int node, Survey survey) =>
    [
        .. (from view in survey.Groups
            let voters = view.Members.Members.Where(member => member.Role != Member.Types.Role.Learner).ToArray()
            let down = voters.Select(member => member.NodeId).Where(survey.IsDown).ToArray()
            where down.Contains(node) && 2 * down.Length >= voters.Length && !RecordRules.IsLost(survey, view)
            from id in down
            select id).Distinct().Order(),
    ];

    private static IEnumerable<Finding> MixedEncryption(Survey survey)
    {
        ILookup<bool, int> encrypted = survey.Nodes.Where(node => node.Report is not null)
            .ToLookup(node => node.Report!.Encryption is not null, node => node.Id);
        if (encrypted.Count == 2)
        {
            yield return new(
                FindingKind.MixedEncryption, Severity.Warning,
                $"Files are encrypted on {Amounts.Nodes(encrypted[true])}, but not on "
                    + $"{Amounts.Nodes(encrypted[false])}.",
                "Restart each unencrypted node with --encryption-key, one at a time.")
            { Nodes = [.. encrypted[false]], Stops = [.. encrypted[false]] };
        }
    }

    // An unusable key file has its own finding.
    private static IEnumerable<Finding> Encryption(SurveyedNode node)
    {
        if (node.Report is { Encryption.Problem: { Length: > 0 } problem, UnusableFiles.Count: 0 })
        {
            yield return new(
                FindingKind.StalledEncryption, Severity.Warning,
                $"Node {node.Id} cannot rotate its key or encrypt a file. {problem}",
                "Remove the cause, and keep the previous key until then. The node retries by itself.");
        }
    }

    private static IEnumerable<Finding> Outsiders(Survey before, Survey after) =>
        from node in after.Nodes
        where IsOutside(before, node.Id) && IsOutside(after, node.Id) && !after.IsGivenUp(node.Id)
        select new Finding(
            FindingKind.NotAMember, Severity.Warning,
            $"Node {node.Id} is running, but is not a member of any group. It was removed, replaced or never added.",
            node.Report!.Groups.Any(view => view.Members.Members.Count > 0)
                ? "Stop it, and remove it from the clients' endpoints. To use it again, delete its data directory, "
                    + "start it empty, and run 'replication node add ADDRESS'."
                : "Add it with 'replication node add ADDRESS', or stop it and remove it from the clients' endpoints.")
        { Nodes = [node.Id], ChangesCluster = true };

    private static bool IsOutside(Survey survey, int node) =>
        survey.Groups.Any(
            group => Survey.MembersOf(group).Any() && survey.Find(node)?.Group(group.Status.Group) != null)
        && !survey.Groups.SelectMany(Survey.MembersOf).Any(member => member.NodeId == node)
        && !survey.Placement.Nodes.Any(listed => listed.Id.Value == node);

    private static IEnumerable<Finding> Disk(SurveyedNode node)
    {
        const string Meanwhile = "Check the volume for errors, throttling and other users. Keep leaders off the node "
            + "with 'replication transfer-leader ID'.";
        const string Remedy = $"{Meanwhile} If it stays slow, move the data directory to a faster one.";
        if (node.Report is not { Flushes: { } flushes })
        {
            yield break;
        }

        var typical = TimeSpan.FromMicroseconds(flushes.TypicalUs);
        if (IsDiskHanging(node.Report))
        {
            yield return new(
                FindingKind.SlowDisk, Severity.Critical,
                $"A flush on node {node.Id} has been waiting for "
                    + $"{Amounts.Of(TimeSpan.FromMicroseconds(flushes.StalledUs))}.",
                Remedy)
            { Stops = [node.Id], Meanwhile = Meanwhile };
        }
        else if (flushes.Seconds >= MinFlushSeconds && typical >= SlowFlush)
        {
            yield return new(
                FindingKind.SlowDisk, Severity.Warning,
                $"The last {flushes.Count} flushes on node {node.Id} typically took {Amounts.Of(typical)}, and up to "
                    + $"{Amounts.Of(TimeSpan.FromMicroseconds(flushes.MaxUs))}. The limit is {Amounts.Of(SlowFlush)}.",
                Remedy)
            { Stops = [node.Id], Meanwhile = Meanwhile };
        }
    }

    private static IEnumerable<Finding> Certificates(SurveyedNode node) =>
        from certificate in node.Report?.Certificates ?? []
        let expiry = DateTimeOffset.FromUnixTimeMilliseconds(certificate.NotAfterUnixMs)
        let left = expiry - node.ReceivedAt
        let lifetime = TimeSpan.FromMilliseconds(certificate.NotAfterUnixMs - certificate.NotBeforeUnixMs)
        where CertificateMonitor.IsDue(left, lifetime)
        let isOwn = ReferenceEquals(certificate, node.Report!.Certificates[0])
        select new Finding(
            FindingKind.ExpiringCertificate, left > TimeSpan.Zero ? Severity.Warning : Severity.Critical,
            $"The {(isOwn ? "certificate" : "issuer")} '{certificate.Subject}' of node {node.Id} "
                + (left > TimeSpan.Zero ? $"expires in {Amounts.Of(left)}" : $"expired {Amounts.Of(-left)} ago")
                + Invariant($", at {expiry:yyyy-MM-dd HH:mm} UTC."),
            isOwn
                ? "Renew it. A node reloads its certificate files within 10 s."
                : "Add a new authority on every node and client, then renew the certificates with it.");

    private static IEnumerable<Finding> EtcdPort(SurveyedNode node)
    {
        if (node.Report is { HasOpenEtcdPort: true })
        {
            yield return new(
                FindingKind.OpenEtcdPort, Severity.Warning,
                $"The etcd port of node {node.Id} lets callers without a client certificate read and write all keys.",
                "Restart the node with '--require-client-certificate true' or --policy. If the port is meant to be "
                    + "open, give '--require-client-certificate false'.")
            { Stops = [node.Id], Meanwhile = "Block the port in a firewall, unless it is meant to be open." };
        }
    }

    private static IEnumerable<Finding> Jump(SurveyedNode node)
    {
        if (node.Report is { HasTrustedUnixTimeMs: true } report)
        {
            var wall = DateTimeOffset.FromUnixTimeMilliseconds(report.UnixTimeMs);
            var trusted = DateTimeOffset.FromUnixTimeMilliseconds(report.TrustedUnixTimeMs);
            yield return new(
                FindingKind.ClockJump, Severity.Warning,
                $"The clock of node {node.Id} jumped {Amounts.Of(wall - trusted)} ahead, to {wall:u}. The node stamps "
                    + $"writes and expires deadlines as if it were {trusted:u}.",
                "Correct the clock. If it is right, as after a long shutdown, run 'replication confirm-clock'.");
        }
    }

    // The surveyor's own clock cancels out. A node read its clock at some moment of the round trip, so only the part
    // of a difference that exceeds both uncertainties counts.
    private static IEnumerable<Finding> Clocks(Survey before, Survey after)
    {
        SurveyedNode[] clocks =
        [
            .. before.Nodes.Concat(after.Nodes).Where(node => node.State == NodeState.Reported)
                .GroupBy(node => node.Id, (_, samples) => samples.MinBy(sample => sample.RoundTrip)!),
        ];

        // The clock that most others agree with is taken as right. Among equals, the one nearest to the surveyor's.
        SurveyedNode? usual = clocks
            .OrderBy(node => clocks.Count(other => AreApart(node, other))).ThenBy(node => node.ClockOffset.Duration())
            .FirstOrDefault();
        IEnumerable<(SurveyedNode Node, SurveyedNode Other)> pairs = clocks.Any(node => AreApart(node, usual!))
            ? clocks.Where(node => AreApart(node, usual!)).Select(node => (node, usual!))
            : from node in clocks
              from other in clocks
              where node.Id > other.Id && AreApart(node, other)
              select (node, other);
        return pairs.Select(pair => Skew(pair.Node, pair.Other));

        static bool AreApart(SurveyedNode left, SurveyedNode right) =>
            (left.ClockOffset - right.ClockOffset).Duration() - ((left.RoundTrip + right.RoundTrip) / 2) > MaxSkew;
    }

    private static Finding Skew(SurveyedNode node, SurveyedNode other)
    {
        TimeSpan skew = node.ClockOffset - other.ClockOffset;
        return new(
            FindingKind.ClockSkew, Severity.Warning,
            $"The clock of node {node.Id} is {Amounts.Of(skew.Duration())} "
                + $"{(skew > TimeSpan.Zero ? "ahead of" : "behind")} that of node {other.Id}, give or take "
                + $"{Amounts.Of((node.RoundTrip + other.RoundTrip) / 2)}. The limit is {Amounts.Of(MaxSkew)}.",
            "Synchronize the clocks with NTP. A leader whose clock is ahead expires sessions and history early.")
        { Nodes = [node.Id] };
    }

    private static IEnumerable<Finding> Versions(Survey survey)
    {
        IGrouping<(int Protocol, string Version), int>[] versions =
        [
            .. survey.Nodes.Where(node => node.Report is not null)
                .GroupBy(node => (node.Report!.Protocol, node.Report.Version), node => node.Id)
                .OrderBy(nodes => nodes.Key.Protocol).ThenBy(nodes => nodes.Key.Version, StringComparer.Ordinal),
        ];
        if (versions.Length > 1)
        {
            IEnumerable<string> parts = versions.Select(
                nodes => $"{nodes.Key.Version} (protocol {nodes.Key.Protocol}) on {Amounts.Nodes(nodes)}");

            // Such nodes must stop even if the others need them for a majority.
            bool isRefused = versions[0].Key.Protocol < Hosting.PeerMessageCodec.Version;
            yield return new(
                FindingKind.MixedVersions, Severity.Warning, $"The nodes run {string.Join("; ", parts)}.",
                isRefused
                    ? $"This release refuses peers before 0.5. Stop {Amounts.Nodes(versions[0])}, and start this "
                        + "release on the same directories."
                    : "Finish the rolling upgrade, one node at a time. New features wait until every node has them.")
            { Stops = isRefused ? [] : [.. versions[..^1].SelectMany(nodes => nodes)] };
        }
    }
}
