using System.CommandLine;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Doctor;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Adds, replaces, drains, removes and lists a cluster's nodes, and balances its replicas.</summary>
internal static class ScalingCommands
{
    private const string Repeat = "The change may be incomplete. Run the command again to continue.";

    private const string Continues = "An accepted request continues. Follow it with 'replication rebalance --status', "
        + "or repeat this command with --cancel.";

    // The default scheme depends on other options, so these texts are read again later.
    private static readonly Argument<string> Member = CommandLine.Argument(
        "NODE", $"{SettingText.NewNodeForm}; with ID= in front for a node from 'init --join true'", text =>
        {
            _ = HasId(text) ? SettingText.Member(text).Address : SettingText.NewNode(text).Address;
            return text;
        });

    private static readonly Argument<string> Empty = CommandLine.Argument("NODE", SettingText.NewNodeForm, text =>
    {
        _ = SettingText.NewNode(text);
        return text;
    });

    private static readonly Argument<int> Id =
        CommandLine.Argument("ID", "the id of the node", text => SettingText.Node(text).Value);

    private static readonly Option<bool> Cancel = CommandLine.Flag("--cancel", "withdraw the request");
    private static readonly Option<bool> NoWait = CommandLine.Flag("--no-wait", "start, and do not wait for the moves");
    private static readonly Option<bool> DryRun = CommandLine.Flag("--dry-run", "list the moves, and change nothing");

    private static readonly Option<bool> Status =
        CommandLine.Flag("--status", "show where the replicas are and which ones move, and change nothing");

    public static Command Node() => new("node", "Add, replace, drain, remove and list the nodes of a cluster.")
    {
        Define(new("add", "Add an empty, waiting node under a new id.") { Member }, AddAsync, Repeat)
            .WithSettings("ChangeTimeout", "RegionPriorities"),
        Define(
            new("replace", "Replace a dead or live node with an empty, waiting one.") { Id, Empty }, ReplaceAsync,
            Repeat)
            .WithSettings("ChangeTimeout", "RegionPriorities"),
        Define(new("drain", "Move all placed replicas off a live or dead node.") { Id, Cancel, NoWait }, DrainAsync),
        Define(new("remove", "Remove a drained node.") { Id }, RemoveAsync, Repeat).WithSettings("ChangeTimeout"),
        Define(new("list", "List the nodes with their roles and replicas."), ListAsync),
    };

    public static Command Rebalance() => Define(
        new("rebalance", "Spread the placed replicas evenly over the nodes.") { DryRun, Status, Cancel, NoWait },
        RebalanceAsync);

    private static Command Define(Command command, Func<ClientContext, Task> action, string? ifInterrupted = null)
    {
        return ClientContext.Define(command, RunAsync, hasStore: false);

        async Task RunAsync(ClientContext context)
        {
            Option<bool>[] modes = [.. command.Options.OfType<Option<bool>>().Where(context.Arguments.GetValue)];
            if (modes.Length > 1)
            {
                throw new FormatException($"{modes[0].Name} and {modes[1].Name} cannot be combined. Give one of them.");
            }

            using IDisposable? interrupt = ifInterrupted is null ? null : Terminal.OnInterrupt(ifInterrupted);
            await context.GetGroupsAsync();
            await action(context);
        }
    }

    private static bool HasId(string text) => text.Split(',')[0].Contains('=', StringComparison.Ordinal);

    private static async Task AddAsync(ClientContext context)
    {
        NodeSettings settings = context.Settings;
        string text = context.Arguments.GetRequiredValue(Member);
        if (!HasId(text))
        {
            await EnrollAsync(context, text, NodeId.None);
            return;
        }

        ClusterMember member = settings.Ranked([SettingText.Member(text, settings.DefaultScheme)])[0];
        await ChangeAsync(
            context, $"Adding node {member.NodeId}", cluster => cluster.AddNodeAsync(member),
            $"Waiting for node {member.NodeId} at {member.Address.Authority}.");
        await PrintAddedAsync(context, member.NodeId, NodeId.None);
    }

    private static Task ReplaceAsync(ClientContext context) =>
        EnrollAsync(context, context.Arguments.GetRequiredValue(Empty), new(context.Arguments.GetValue(Id)));

    private static async Task EnrollAsync(ClientContext context, string text, NodeId old)
    {
        (Uri address, string? region, int? priority) = SettingText.NewNode(text, context.Settings.DefaultScheme);
        if (context.Settings.RegionPriorities is not null && (region is not null || priority is not null))
        {
            ClusterMember given = new(old, address, priority ?? 1) { Region = region ?? "" };
            priority = context.Settings.Ranked([given])[0].Priority;
        }

        NodeId id = default;
        await ChangeAsync(
            context, old.IsNone ? $"Adding {address.Authority}" : $"Replacing node {old}",
            async cluster => id = old.IsNone
                ? await cluster.AddNodeAsync(address, region, priority)
                : await cluster.ReplaceNodeAsync(old, address, region, priority),
            $"Waiting for the node at {address.Authority}.");
        await PrintAddedAsync(context, id, old);
    }

    private static async Task PrintAddedAsync(ClientContext context, NodeId id, NodeId old)
    {
        string result = old.IsNone ? "is in the cluster" : $"has replaced node {old}";
        if (await TryReadAsync(context.Client.Cluster.GetPlacementAsync()) is not { } placement)
        {
            context.Print($"Node {id} {result}.", new() { ["node"] = id.Value });
            return;
        }

        ClusterNode? node = placement.Nodes.FirstOrDefault(each => each.Id == id);
        ClusterNode[] voters = [.. placement.Nodes.Where(each => each.Role != MemberRole.Learner)];
        string roles = voters.Length > 1 ? $"The voters are nodes {IdsOf(voters)}."
            : $"The only voter is node {IdsOf(voters)}, so the cluster tolerates no failure."
                + (placement.Nodes.Count == 2 && node is { Role: MemberRole.Learner }
                    ? $" Node {id} is a learner until you add a third node."
                    : "");
        string advice = node is { IsDraining: true }
            ? $" It is draining; 'replication node drain {node.Id} --cancel' lets it hold replicas."
            : placement.Nodes.FirstOrDefault(IsStranded) is { } down && down != node ? $" {AdviceFor(down)}"
            : node is { Replicas: 0 } && placement.Groups.Count > 0
                ? " Run 'replication rebalance' to give it replicas."
            : "";
        context.Print(
            $"Node {id} {result}. {roles}{advice}",
            node is null ? new() { ["node"] = id.Value } : PlacementText.JsonOf(node));
    }

    // A change that is done must not look failed because a read for its report fails.
    private static async Task<T?> TryReadAsync<T>(Task<T> read)
        where T : class
    {
        try
        {
            return await read;
        }
        catch (ReplicationException e)
        {
            await Console.Error.WriteLineAsync(DataText.Printable($"Warning: the details are missing. {e.Message}"));
            return null;
        }
    }

    private static async Task RemoveAsync(ClientContext context)
    {
        (NodeId node, bool isRemoved) = (new(context.Arguments.GetValue(Id)), false);
        IReadOnlyList<ClusterNode> before =
            await context.Client.WaitAsync("Listing", context.Client.Cluster.ListNodesAsync());
        await ChangeAsync(
            context, $"Removing node {node}", async cluster => isRemoved = await cluster.RemoveNodeAsync(node));
        isRemoved |= before.Any(each => each.Id == node);
        context.Print(
            isRemoved
                ? $"Node {node} is removed. You can stop it now."
                : $"Node {node} is not in the cluster, so nothing was removed. Its nodes are {IdsOf(before)}.",
            new() { ["node"] = node.Value, ["removed"] = isRemoved });
        if (before.Count == 3 && before.Any(each => each.Id == node && each.Role != MemberRole.Learner))
        {
            await Console.Error.WriteLineAsync("Warning: with two nodes, the cluster tolerates no failure.");
        }
        else if (before.Any(each => each.Id == node && each.Role != MemberRole.Learner))
        {
            await Console.Error.WriteLineAsync(
                "Another node may have gained or lost a vote to keep the number odd; see 'replication node list'.");
        }
    }

    private static string IdsOf(IEnumerable<ClusterNode> nodes) => string.Join(", ", nodes.Select(node => node.Id));

    private static bool IsStranded(ClusterNode node) =>
        node is { IsReachable: false, IsDraining: false, Replicas: > 0 };

    private static string AdviceFor(ClusterNode down) =>
        $"Node {down.Id} is unreachable and holds replicas. Before a rebalance, start it or, if it is lost, run "
        + $"'replication node drain {down.Id}'.";

    // The change keeps waiting, because the outage may be short.
    private static async Task WarnWithoutMajorityAsync(ClientContext context, Task change)
    {
        if (await change.EndsWithinAsync(TimeSpan.FromSeconds(1)))
        {
            return;
        }

        Task<ClusterPlacement> read = context.Client.Cluster.GetPlacementAsync();
        if (await Task.WhenAny(change, read) == read && read.IsCompletedSuccessfully
            && await read is { IsCurrent: false } placement)
        {
            string down = string.Join(',', placement.Nodes.Where(node => !node.IsReachable).Select(node => node.Id));
            await Console.Error.WriteLineAsync(
                "Warning: the cluster has no majority, and this command waits for one. Start the nodes that are down. "
                + "If they are lost for good, press Ctrl+C and run 'replication recover --lost-nodes "
                + $"{(down.Length > 0 ? down : "IDS")}' first.");
        }
    }

    private static async Task ChangeAsync(
        ClientContext context, string work, Func<ClusterAdmin, Task> change, string? awaited = null)
    {
        using ReplicationClient patient =
            new(ClientContext.OptionsOf(context.Settings, context.Settings.Change.Timeout));
        try
        {
            Task changing = change(patient.Cluster);
            await context.Client.WaitAsync(
                work, Task.WhenAll(changing, WarnWithoutMajorityAsync(context, changing)),
                _ => awaited is null ? [] : [awaited]);
        }
        catch (QuorumUnavailableException e)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"{work} was not confirmed. {e.Message} A new node may still be catching up; see 'replication "
                    + "doctor'. Run the command again to continue.",
                e);
        }
    }

    private static async Task ListAsync(ClientContext context) =>
        PlacementText.WriteNodes(await ReadAsync(context), context.IsJson);

    private static async Task DrainAsync(ClientContext context)
    {
        (ClusterAdmin cluster, NodeId node) = (context.Client.Cluster, new(context.Arguments.GetValue(Id)));
        if (context.Arguments.GetValue(Cancel))
        {
            await context.Client.WatchAsync(cluster.CancelDrainAsync(node));
            Print("active", "It gets its share in the next 'replication rebalance'.");
        }
        else if (context.Arguments.GetValue(NoWait))
        {
            await context.Client.WatchAsync(cluster.StartDrainAsync(node));
            Print("draining", "Follow it with 'replication rebalance --status'.");
        }
        else
        {
            using IDisposable interrupt = Terminal.OnInterrupt(Continues);
            await FollowAsync(context, progress => cluster.DrainNodeAsync(node, progress));
            Print("drained", $"Remove it with 'replication node remove {node}'.");
        }

        void Print(string state, string advice) =>
            context.Print($"Node {node} is {state}. {advice}", new() { ["node"] = node.Value, ["state"] = state });
    }

    private static async Task RebalanceAsync(ClientContext context)
    {
        ClusterAdmin cluster = context.Client.Cluster;
        if (context.Arguments.GetValue(DryRun))
        {
            PlacementText.WritePlan(
                await context.Client.WaitAsync("Planning", cluster.PlanRebalanceAsync()), context.IsJson);
        }
        else if (context.Arguments.GetValue(Status))
        {
            PlacementText.WritePlacement(await ReadAsync(context), context.IsJson);
        }
        else if (context.Arguments.GetValue(Cancel))
        {
            await context.Client.WatchAsync(cluster.CancelRebalanceAsync());
            context.Print("The rebalance is canceled. Completed moves stay.", new() { ["state"] = "canceled" });
        }
        else if (context.Arguments.GetValue(NoWait))
        {
            await context.Client.WatchAsync(cluster.StartRebalanceAsync());
            context.Print("The rebalance has started. Follow it with --status.", new() { ["state"] = "started" });
        }
        else
        {
            await BalanceAsync(context);
        }
    }

    private static async Task BalanceAsync(ClientContext context)
    {
        ClusterAdmin cluster = context.Client.Cluster;
        foreach (ClusterNode down in (await context.Client.WaitAsync("Listing", cluster.ListNodesAsync()))
            .Where(IsStranded))
        {
            await Console.Error.WriteLineAsync($"Warning: {AdviceFor(down)}");
        }

        using IDisposable interrupt = Terminal.OnInterrupt(Continues);
        ClusterPlacement end = new();
        long before = await FollowAsync(context, async progress => end = await cluster.RebalanceAsync(progress));
        long moved = end.CompletedMoves - before;
        IReadOnlyList<MoveInfo> leftOut = (await TryReadAsync(cluster.PlanRebalanceAsync()))?.WithoutRoom ?? [];
        context.Print(
            end.Groups.Count == 0 ? PlacementText.NothingPlaced
            : leftOut.Count == 0 ? $"The cluster is balanced. Moves: {moved}."
            : $"The cluster is as balanced as its disks allow. Moves: {moved}.",
            new() { ["state"] = "balanced", ["moved"] = moved, ["withoutRoom"] = PlacementText.JsonOf(leftOut) });
        foreach (MoveInfo move in leftOut.OrderBy(move => move.Bytes).DistinctBy(move => move.To))
        {
            await Console.Error.WriteLineAsync(DataText.Printable(
                $"Warning: '{move.Group}' ({Amounts.Bytes(move.Bytes)}) did not move. {move.Obstacle}"));
        }

        foreach (ClusterNode node in end.Nodes.Where(node => node is { IsReachable: false, IsDraining: false }))
        {
            await Console.Error.WriteLineAsync(
                $"Warning: node {node.Id} is unreachable and was left out. If it is lost, drain it.");
        }

        if (end.Groups.Any(group => group.Nodes.Count < group.Replicas))
        {
            await Console.Error.WriteLineAsync("Warning: some groups lack replicas until you add nodes.");
        }
    }

    /// <summary>Makes a request that moves replicas, and shows its progress and obstacles.</summary>
    /// <returns>How many moves the cluster had completed before.</returns>
    public static async Task<long> FollowAsync(ClientContext context, Func<IProgress<ClusterPlacement>, Task> run)
    {
        ReplicationClient client = context.Client;
        long before = (await client.WaitAsync("Listing", client.Cluster.GetPlacementAsync())).CompletedMoves;
        using ProgressLine<ClusterPlacement> progress = new(now => PlacementText.ProgressOf(now, before));
        try
        {
            await client.WatchAsync(run(progress), _ => progress.Latest is { } now
                ? now.Moves.Concat(now.Pending).Concat(now.Blocked).Select(move => move.Obstacle).OfType<string>()
                    .Distinct().Take(3).Select(obstacle => $"Still waiting. {obstacle}")
                : []);
            return before;
        }
        catch (QuorumUnavailableException e) when (progress.Latest is not null)
        {
            throw new NodeException(
                ExitCode.NotDone, $"The request was accepted, and continues when it can. {e.Message}", e);
        }
    }

    private static async Task<ClusterPlacement> ReadAsync(ClientContext context)
    {
        ClusterPlacement placement =
            await context.Client.WaitAsync("Listing", context.Client.Cluster.GetPlacementAsync());
        if (!placement.IsCurrent)
        {
            await Console.Error.WriteLineAsync("Warning: no majority confirmed this, so it may be out of date.");
        }

        return placement;
    }
}
