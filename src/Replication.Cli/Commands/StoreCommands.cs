using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Creates, lists and deletes stores and logs on the whole cluster.</summary>
internal static class StoreCommands
{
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

    public static Command Create() => new("store", "Create, list and delete stores and logs on all nodes.")
    {
        Define(
            new("create", "Create a store or log, unless it exists.") { Name, Kind, EpochOption.Option }, CreateAsync),
        Define(new("list", "List the stores and logs."), ListAsync),
        Define(new("delete", "Delete a store or log with all its data.") { Name, Id, Confirmation.Yes }, DeleteAsync),
        EpochOption.CreateCommand(Name),
    };

    private static Command Define(Command command, Func<ClientContext, Task> action) =>
        ClientContext.Define(command, action, hasStore: false);

    private static async Task CreateAsync(ClientContext context)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        GroupKind kind = context.Arguments.GetValue(Kind) ?? GroupKind.KeyValueStore;
        StoreInfo store = await Terminal.WithProgressAsync("Creating", context.Client.CreateStoreAsync(name, kind));
        await EpochOption.ApplyAsync(context, context.Client.Links(name));
        context.Print($"The {KindOf(store)} '{name}' is ready.", JsonOf(store));
    }

    private static async Task ListAsync(ClientContext context)
    {
        IReadOnlyList<StoreInfo> stores = await context.Client.ListStoresAsync();
        if (context.IsJson)
        {
            foreach (StoreInfo store in stores)
            {
                Console.WriteLine(JsonOf(store).ToJsonString());
            }

            return;
        }

        Terminal.WriteTable(
            ["Name", "Kind", "Id", "Defined by"],
            stores.Select(store => new[]
            {
                DataText.Printable(store.Name), KindOf(store), store.Id.ToString(),
                store.IsInCatalog ? "catalog" : "node",
            }));
    }

    private static async Task DeleteAsync(ClientContext context)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        StoreInfo store = (await context.Client.ListStoresAsync()).FirstOrDefault(each => each.Name == name)
            ?? throw new NodeException(
                ExitCode.KeyNotFound, $"There is no store or log '{name}'. See 'replication store list'.");
        if (context.Arguments.GetValue(Id) is { } id && id != store.Id)
        {
            throw new NodeException(
                ExitCode.KeyNotFound, $"'{name}' has the id {store.Id}, not {id}. Nothing was deleted.");
        }

        if (!store.IsInCatalog)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"'{name}' is not in the catalog: it is defined at startup, was created per node, or was restored. "
                    + "Unless it is defined at startup, 'replication store create' adds it with its data.");
        }

        Confirmation.Require(
            context.Arguments,
            $"This permanently deletes the {KindOf(store)} '{name}' and all its data from every node.");
        await Terminal.WithProgressAsync("Deleting", context.Client.DeleteStoreAsync(name, store.Id));
        context.Print($"The {KindOf(store)} '{name}' is deleted.", JsonOf(store));
    }

    private static string KindOf(StoreInfo store) => store.Kind == GroupKind.ReplicatedLog ? "log" : "store";

    private static JsonObject JsonOf(StoreInfo store) => new()
    {
        ["name"] = store.Name,
        ["kind"] = KindOf(store),
        ["id"] = store.Id.ToString(),
        ["inCatalog"] = store.IsInCatalog,
    };
}
