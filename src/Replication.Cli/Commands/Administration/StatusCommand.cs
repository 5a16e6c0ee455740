using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Grpc.Doctor;
using Replication.Grpc.Remote;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Raft.Primitives;
using GroupReport = Replication.Grpc.Api.V1.GroupReport;
using MemberRole = Replication.Grpc.Api.V1.Member.Types.Role;
using PartitionName = Replication.Primitives.PartitionName;

namespace Replication.Cli.Commands;

/// <summary>Shows every member's own view of its groups.</summary>
internal static class StatusCommand
{
    private static readonly Option<bool> Details = CommandLine.Flag("--details", "show a row for each partition");

    public static Command Create() => ClientContext.Define(
        new Command("status", "Show each node's role, progress and size.") { Details }, ExecuteAsync);

    private static async Task ExecuteAsync(ClientContext context)
    {
        (SurveyedNode[] nodes, PlacedStoreStatus[] placed) =
            await context.Client.WaitAsync("Querying nodes", SurveyStoresAsync(context));
        Survey survey = new(nodes);
        bool hasDetails = context.Arguments.GetValue(Details);
        string LabelOf(Replica replica) =>
            hasDetails || replica.Status.Group == context.StoreName ? replica.Status.Group : replica.Store;
        IEnumerable<Replica> GroupsOf(SurveyedNode node) => (node.Report?.Groups ?? [])
            .Where(group => Survey.Matches(group, context.StoreName))
            .Select(group => new Replica(node.Id, group));
        Replica[] views = [.. nodes.SelectMany(GroupsOf)];
        if (context.StoreName is { } name && views is [] && placed is [] && nodes.All(node => node.Error is null))
        {
            throw new NodeException(ExitCode.BadSetting, $"There is no store '{name}'. Omit --store to list all.");
        }

        bool IsShown(string group) =>
            context.StoreName is not { } store || group == store || PartitionName.StoreOf(group) == store;
        if (context.IsJson)
        {
            foreach (SurveyedNode node in nodes)
            {
                JsonObject line = JsonOf(node, GroupsOf(node), placed);
                line["standby"] = ProtectionText.ToJson(survey, IsShown);
                ReportLine.Write(line);
            }
        }
        else
        {
            Terminal.WriteTable(
                ["Node", "Address", "Store", "Role", "Term", "Commit", "Applied", "Keys", "Size"],
                nodes.SelectMany(node => GroupsOf(node).GroupBy(LabelOf)
                    .Select(same => same.Key == same.First().Status.Group ? Row(node, same.First()) : Sum(node, same))
                    .DefaultIfEmpty(Row(node, null, IsNotChecked(survey, node)))));
            PlacedStoreStatus.Write(placed);
            WriteRegionLosses(views, LabelOf);
            EncryptionText.Write(nodes);
            ProtectionText.Write(survey, IsShown);
            foreach (Finding finding in BackupRules.Check(survey))
            {
                Console.WriteLine(DataText.Printable($"Warning: {finding.Evidence}"));
            }
        }

        string[] problems =
        [
            .. nodes.Where(node => node.Error is not null).Select(node => IsNotChecked(survey, node)
                ? $"Node {node.Id} was not checked. {node.Error} Give its own address in --endpoints."
                : node.WasAsked ? $"Node {node.Id}: {node.Error!.TrimEnd('.')}."
                : $"The nodes that reported do not hear from node {node.Id}."),
            .. nodes.SelectMany(node => GroupsOf(node).Where(group => group.Status.Damage is not null).Select(
                group => $"Node {node.Id} has a damaged replica of '{group.Status.Group}': {group.Status.Damage}")),
            .. nodes.SelectMany(FileRules.Check).Select(finding => finding.Evidence),
            .. RecoveryRules.FindingsOf(survey).Select(finding => finding.Evidence),
            .. EncryptionText.Problems(nodes),
            .. views.Where(replica => !replica.IsPlaced).Select(replica => replica.Status).GroupBy(view => view.Group)
                .Where(replicas => replicas.All(replica => replica.Role != RaftRole.Leader)
                    && survey.IsLed(survey.Groups.First(group => group.Status.Group == replicas.Key)) == false)
                .Select(replicas => $"No leader of '{replicas.Key}' responded."),
            .. Amounts.Stores(placed.SelectMany(store => store.Unavailable), _ => true)
                .Select(store => $"No leader of {store} responded."),
            .. nodes.Where(KnowsNoLeader)
                .Select(node =>
                    $"Node {node.Id} knows no leader: it is isolated, refused, removed or not added; see its log."),
        ];
        if (problems.Length > 0)
        {
            throw new NodeException(ExitCode.NotDone, string.Join(' ', problems));
        }
    }

    private static bool IsNotChecked(Survey survey, SurveyedNode node) => !node.WasAsked && !survey.IsDown(node.Id);

    private static bool KnowsNoLeader(SurveyedNode node) => node.Report is { Groups: var all }
        && all.Any(group => !new Replica(node.Id, group).IsMoving)
        && !all.Any(group => group.Status.Leader?.NodeId > 0);

    // Moves transfer leadership all the time, and nodes do not respond at the same instant. So a placed group counts
    // as unavailable only if its leader is missing twice.
    private static async Task<(SurveyedNode[], PlacedStoreStatus[])> SurveyStoresAsync(ClientContext context)
    {
        SurveyedNode[] nodes = await SurveyAsync(context);
        PlacedStoreStatus[] stores = PlacedStoreStatus.Of(new(nodes), context.StoreName);
        string[] missing = [.. stores.SelectMany(store => store.Unavailable)];
        if (missing is [] || nodes.Any(node => node is { WasAsked: true, Error: not null }))
        {
            return (nodes, stores);
        }

        await Task.Delay(TimeSpan.FromSeconds(1));
        nodes = await SurveyAsync(context);
        return (nodes, Array.ConvertAll(
            PlacedStoreStatus.Of(new(nodes), context.StoreName),
            store => store with { Unavailable = [.. store.Unavailable.Intersect(missing)] }));
    }

    private static async Task<SurveyedNode[]> SurveyAsync(ClientContext context)
    {
        // There is one attempt, so it gets the whole timeout.
        ReplicationClientOptions options = ClientContext.OptionsOf(context.Settings, context.Timeout);
        options.ConnectTimeout = TimeSpan.FromTicks(Math.Min(context.Timeout.Ticks, TimeSpan.TicksPerMinute));
        using ReplicationClient client = new(options);
        IReadOnlyList<SurveyedNode> nodes = (await client.CreateSurvey().RunAsync(context.Timeout, default)).Nodes;
        if (nodes.Any(node => node.Report is not null))
        {
            return [.. nodes.Select(node =>
                node.Report is { Fault: not "" and var fault } ? node with { Error = fault } : node)];
        }

        if (nodes.FirstOrDefault(node => node.State == NodeState.Denied) is { } denied)
        {
            throw new AccessDeniedException(denied.Error!);
        }

        // A gateway appears as node 0, without groups.
        return nodes.FirstOrDefault(node => node.GatewayUptimeMs is not null) is { GatewayUptimeMs: { } uptime } gateway
            ? [gateway with { Error = null, Report = new() { UptimeMs = uptime } }]
            : throw new Survey(nodes).ToException();
    }

    private static string AddressOf(SurveyedNode node) =>
        Uri.TryCreate(node.Address, UriKind.Absolute, out Uri? address) ? ReportLine.Plain(address) : node.Address;

    private static string[] Row(SurveyedNode node, Replica? group, bool isNotChecked = false) =>
    [
        $"{node.Id}", AddressOf(node), group?.Status.Group ?? "-",
        isNotChecked ? "not checked" : node.Report is null ? "unreachable" : node.Error is not null ? "faulted"
            : group?.Status.Damage is not null ? "damaged" : group?.Role ?? "",
        $"{group?.Status.Term}", $"{group?.Status.CommitIndex}", $"{group?.Status.AppliedIndex}",
        $"{group?.KeyCount}", group?.DataBytes is { } bytes ? Amounts.Bytes(bytes) : "",
    ];

    private static string[] Sum(SurveyedNode node, IGrouping<string, Replica> partitions) =>
    [
        $"{node.Id}", AddressOf(node), partitions.Key,
        node.Error is not null ? "faulted" : partitions.Any(replica => replica.Status.Damage is not null) ? "damaged"
            : $"leads {partitions.Count(replica => replica.Status.Role == RaftRole.Leader)} of {partitions.Count()}",
        "-", "-", "-",
        partitions.First().KeyCount is null ? "" : $"{partitions.Sum(replica => replica.KeyCount)}",
        partitions.First().DataBytes is null ? "" : Amounts.Bytes(partitions.Sum(replica => replica.DataBytes ?? 0)),
    ];

    private static void WriteRegionLosses(IEnumerable<Replica> replicas, Func<Replica, string> labelOf)
    {
        // The leader's membership is the newest, and its commit rule applies. The worst partition decides.
        string[][] rows =
        [
            .. from views in replicas.GroupBy(replica => replica.Status.Group)
               let newest = views.Select(replica => replica.Status)
                   .MaxBy(view => (view.Term, view.Role == RaftRole.Leader, view.CommitIndex))!
               from loss in newest.RegionLosses
               group loss by (Label: labelOf(views.First()), loss.Region) into same
               select Row(same.Key.Label, new RegionLoss(
                   same.Key.Region, same.Max(each => each.Outcome), same.Any(each => each.MayLoseWrites))),
        ];
        if (rows.Length > 0)
        {
            Console.WriteLine();
            Terminal.WriteTable(["Store", "Lost region", "Survives", "Committed writes"], rows);
        }
    }

    private static string[] Row(string group, RegionLoss loss) =>
    [
        group, loss.Region.Length > 0 ? loss.Region : "(none)",
        loss.Outcome switch
        {
            RegionLossOutcome.Survives => "yes",
            RegionLossOutcome.SurvivesIfCaughtUp => "yes, if caught up",
            RegionLossOutcome.CommitRuleUnmet => "no: commit rule unmet",
            RegionLossOutcome.NoMajority => "no: majority lost",
            _ => "unknown",
        },
        !loss.MayLoseWrites ? "kept"
            : loss.Outcome == RegionLossOutcome.SurvivesIfCaughtUp ? "kept, if caught up" : "may be lost",
    ];

    private static JsonObject JsonOf(SurveyedNode node, IEnumerable<Replica> groups, PlacedStoreStatus[] all) => new()
    {
        ["node"] = node.Id,
        ["address"] = AddressOf(node),
        ["error"] = node.Error,
        ["uptimeSeconds"] = node.Report?.UptimeMs / 1000.0,
        ["encryption"] = EncryptionText.ToJson(node),
        ["groups"] = groups.ToJsonArray(group => new JsonObject
        {
            ["group"] = group.Status.Group,
            ["role"] = group.Role,
            ["term"] = group.Status.Term,
            ["leader"] = group.Status.Leader.Value,
            ["commitIndex"] = group.Status.CommitIndex,
            ["appliedIndex"] = group.Status.AppliedIndex,
            ["logBytes"] = group.Status.LogBytes,
            ["damage"] = group.Status.Damage,
            ["keyCount"] = group.KeyCount,
            ["dataBytes"] = group.DataBytes,
            ["regionLosses"] = group.Status.RegionLosses.ToJsonArray(loss => new JsonObject
            {
                ["region"] = loss.Region,
                ["outcome"] = JsonNamingPolicy.CamelCase.ConvertName($"{loss.Outcome}"),
                ["mayLoseWrites"] = loss.MayLoseWrites,
            }),
            ["store"] = group.Store,
        }),
        ["placed"] = all.ToJsonArray(store => store.ToJson()),
    };

    private sealed class Replica(int node, GroupReport report)
    {
        public RemoteGroupStatus Status { get; } = RemoteStatus.Read(report.Status);

        public string Store => Survey.StoreOf(report);

        public bool IsPlaced => report.Members.Placed;

        public bool IsMoving => IsPlaced
            && !Survey.MembersOf(report).Any(member => member.NodeId == node && member.Role == MemberRole.Voter);

        public string Role => IsMoving ? "moving" : Status.Role == RaftRole.Follower
            && report.Members.Members.Any(member => member.NodeId == node && member.Role == MemberRole.Learner)
                ? "learner"
                : $"{Status.Role}".ToLowerInvariant();

        public long? KeyCount => report.HasKeyCount ? report.KeyCount : null;

        public long? DataBytes => report.HasDataBytes ? report.DataBytes : null;
    }
}
