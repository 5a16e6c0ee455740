using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Creates, lists and deletes stores and logs on the whole cluster.</summary>
internal static class StoreCommands
{
    private const int PartitionsPerCall = 32;

    private static readonly Argument<string> Name =
        CommandLine.Argument("NAME", "the name of the store or log", text => text);

    private static readonly Option<GroupKind?> Kind = CommandLine.Option<GroupKind?>(
        "--kind", "KIND", "store or log (store)", text => text switch
        {
            "store" => GroupKind.KeyValueStore,
            "log" => GroupKind.ReplicatedLog,
            _ => throw new FormatException("store or log is expected"),
        });

    private static readonly Option<GroupId?> Id = CommandLine.Option<GroupId?>(
        "--id", "ID", "delete only if it still has this id, from 'store list'",
        text => text.Length == 16
            && long.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long id)
            ? new GroupId(id)
            : throw new FormatException("an id of 16 hexadecimal digits is expected"));

    private static readonly Option<int?> Replicas = CommandLine.Number(
        "--replicas", "how many nodes hold it (default: all, or 3 with --partitions)", StoreLayout.MaxReplicas);

    private static readonly Option<int?> Partitions = CommandLine.Number(
        "--partitions", "split it into this many groups; cannot be changed later", PartitionName.MaxCount);

    public static Command Create() => new("store", "Create, list, update and delete stores and logs.")
    {
        Define(
            new("create", "Create a store or log, unless it exists.")
            {
                Name, Kind, Replicas, Partitions, EpochOption.Option,
            },
            CreateAsync),
        Define(new("list", "List the stores and logs."), ListAsync),
        StoreUpdateCommand.Create(Name),
        Define(new("delete", "Delete a store or log with all its data.") { Name, Id, Confirmation.Yes }, DeleteAsync),
        EpochOption.CreateCommand(Name),
    };

    private static Command Define(Command command, Func<ClientContext, Task> action) =>
        ClientContext.Define(command, action, hasStore: false);

    private static async Task CreateAsync(ClientContext context)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        GroupKind kind = context.Arguments.GetValue(Kind) ?? GroupKind.KeyValueStore;
        StoreLayout layout = new()
        {
            Replicas = context.Arguments.GetValue(Replicas),
            Partitions = context.Arguments.GetValue(Partitions),
        };
        StoreInfo store = await context.Client.WaitAsync("Creating", CreateAndWaitAsync(context, name, kind, layout));
        await EpochOption.ApplyToStoreAsync(context, name);
        context.Print($"The {KindOf(store)} '{name}' is ready.", JsonOf(store));
        if (layout is { Replicas: null, Partitions: not null })
        {
            await WarnOfSmallClusterAsync(context, store);
        }
    }

    private static async Task WarnOfSmallClusterAsync(ClientContext context, StoreInfo store)
    {
        try
        {
            int nodes = (await context.Client.Cluster.ListNodesAsync()).Count(node => !node.Member.IsWitness);
            if (nodes < store.Replicas)
            {
                await Console.Error.WriteLineAsync(
                    $"Warning: '{store.Name}' starts with {nodes} of {store.Replicas} replicas and tolerates no "
                        + "failure. It gets the rest by itself as you add data nodes with 'replication node add'.");
            }
        }
        catch (ReplicationException e)
        {
            await Console.Error.WriteLineAsync($"Warning: its replicas could not be counted. {e.Message}");
        }
    }

    // Many partitions can take longer to open than one call may last.
    private static async Task<StoreInfo> CreateAndWaitAsync(
        ClientContext context, string name, GroupKind kind, StoreLayout layout)
    {
        for (int left = layout.Partitions ?? 0; ; left -= PartitionsPerCall)
        {
            try
            {
                return await context.Client.CreateStoreAsync(name, kind, layout);
            }
            catch (QuorumUnavailableException) when (left > 0)
            {
                if (!(await context.Client.ListStoresAsync()).Any(store => store.Name == name))
                {
                    throw;
                }
            }
        }
    }

    private static async Task ListAsync(ClientContext context)
    {
        IReadOnlyList<StoreInfo> stores = await context.Client.WaitAsync("Listing", context.Client.ListStoresAsync());
        if (context.IsJson)
        {
            foreach (StoreInfo store in stores)
            {
                Console.WriteLine(JsonOf(store).ToJsonLine());
            }

            return;
        }

        Terminal.WriteTable(
            ["Name", "Kind", "Id", "Defined by", "Replicas", "Partitions"],
            stores.Select(RowOf));
    }

    private static string[] RowOf(StoreInfo store) =>
    [
        DataText.Printable(store.Name), KindOf(store), store.Id.ToString(),
        store.IsDeclared ? "declaration" : store.IsInCatalog ? "catalog" : "node",
        store.Replicas?.ToString(CultureInfo.InvariantCulture) ?? (store.IsInCatalog || store.IsDeclared ? "all" : "-"),
        store.Partitions?.ToString(CultureInfo.InvariantCulture) ?? "-",
    ];

    private static async Task DeleteAsync(ClientContext context)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        if (KeptName.IsKept(name))
        {
            await KeptCopyCommands.DeleteAsync(context, name);
            return;
        }

        IReadOnlyList<StoreInfo> stores = await context.Client.WaitAsync("Listing", context.Client.ListStoresAsync());
        if (PartitionName.TryParse(name, out PartitionName partition)
            && stores.Any(each => each.Name == partition.Store && each.Partitions == partition.Count))
        {
            throw new NodeException(ExitCode.NotDone, CatalogCalls.ExplainPartitionDeletion(name));
        }

        StoreInfo store = stores.FirstOrDefault(each => each.Name == name)
            ?? throw new NodeException(
                ExitCode.KeyNotFound, $"There is no store or log '{name}'. See 'replication store list'.");
        if (context.Arguments.GetValue(Id) is { } id && id != store.Id)
        {
            throw new NodeException(
                ExitCode.KeyNotFound, $"'{name}' has the id {store.Id}, not {id}. Nothing was deleted.");
        }

        // The node knows whether a declaration still stands.
        if (store is { IsInCatalog: false, IsDeclared: false })
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"'{name}' is not in the catalog: it was created per node, restored, or declared earlier. Add it "
                    + "with 'replication store create', which keeps its data. Then delete it.");
        }

        Confirmation.Require(
            context.Arguments,
            $"This permanently deletes the {KindOf(store)} '{name}' and all its data from every node.");
        await context.Client.WaitAsync("Deleting", context.Client.DeleteStoreAsync(name, store.Id));
        context.Print($"The {KindOf(store)} '{name}' is deleted.", JsonOf(store));
    }

    private static string KindOf(StoreInfo store) => store.Kind == GroupKind.ReplicatedLog ? "log" : "store";

    private static JsonObject JsonOf(StoreInfo store)
    {
        JsonObject json = new()
        {
            ["name"] = store.Name,
            ["kind"] = KindOf(store),
            ["id"] = store.Id.ToString(),
            ["inCatalog"] = store.IsInCatalog,
            ["declared"] = store.IsDeclared,
        };
        if (store.Replicas is not null)
        {
            json["replicas"] = store.Replicas;
            json["partitions"] = store.Partitions;
        }

        if (store.Origin is { } origin)
        {
            (json["restoredFrom"], json["backup"]) = (origin.Store, origin.Backup);
        }

        return json;
    }
}
