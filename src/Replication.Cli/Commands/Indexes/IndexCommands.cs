using System.CommandLine;
using Replication.Cli.Output;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>Lists, searches, inspects and drops the indexes of a store.</summary>
internal static class IndexCommands
{
    private const int DefaultLimit = 100;
    private const int PageItems = 1000;

    // An operator also looks at a standby, and at a store that has lost its quorum.
    public static readonly ReadConsistency Level =
        ReadConsistency.Linearizable.WithFallback(ReadConsistency.ConsistentPrefix);

    public static readonly Argument<string> Name = new("NAME") { Description = "the name of the index" };

    private static readonly Argument<string?> OptionalName =
        new("NAME") { Description = "the name of the index (default: all)", Arity = ArgumentArity.ZeroOrOne };

    public static readonly Option<string> Prefix =
        CommandLine.Option("--prefix", "TEXT", "only an index on exactly this prefix", text => text);

    public static readonly Option<string> Id =
        CommandLine.Option("--id", "ID", "only the index with this id, as 'index list' shows it", text => text);

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", $"the most items to list for each index ({DefaultLimit})", int.MaxValue);

    public static Command Create() => new("index", "List, search, inspect or drop the indexes of a store.")
    {
        ClientContext.Define(
            new Command("list", "Show each index with its definition and state.").WithPartition(),
            async context => IndexText.WriteList(context, await ClusterIndex.ListAsync(context, Level))),
        IndexFindCommand.Create(),
        ClientContext.Define(
            new Command("inspect", "Show an index's progress, and list its duplicates and oversized items.")
            {
                OptionalName, Prefix, Id, Limit,
            }.WithPartition(),
            context => OutputPipe.WhileOpenAsync(stop => InspectAsync(context, stop))),
        ClientContext.Define(
            new Command("drop", "Remove an index, and keep its items. A service that declares it adds it again.")
            {
                Name, Prefix, Id, Confirmation.Yes,
            }.WithPartition(),
            DropAsync),
    };

    /// <summary>Finds the index that NAME, --prefix and --id select.</summary>
    public static async Task<ClusterIndex> FindOneAsync(
        ClientContext context, ReadConsistency level, bool isForLookup = false)
    {
        ClusterIndex[] found = await FindAsync(context, context.Arguments.GetRequiredValue(Name), level);
        if (isForLookup && found.OrderBy(each => each.Definition.Version).ToArray()
            is [{ Definition.Version: 1 } old, { Definition.Version: 2 } replacement]
            && old.Definition.IsNamedLike(replacement.Definition))
        {
            // As in a service, the index of release 0.5 serves until its replacement is ready.
            return old.Total.IsEnforced && !replacement.Total.IsEnforced ? old : replacement;
        }

        return found is [var index] ? index : throw new NodeException(
            ExitCode.BadSetting, $"{found.Length} indexes have that name: "
            + $"{string.Join(", ", found.Select(each => each.Definition))}. Choose one with --prefix or --id.");
    }

    private static async Task InspectAsync(ClientContext context, CancellationToken stop)
    {
        foreach (ClusterIndex index in await FindAsync(context, context.Arguments.GetValue(OptionalName), Level))
        {
            IndexText.WriteDetails(context, index);
            await ListProblemsAsync(context, index, stop);
        }
    }

    private static async Task ListProblemsAsync(ClientContext context, ClusterIndex index, CancellationToken stop)
    {
        int left = context.Arguments.GetValue(Limit) ?? DefaultLimit;
        foreach (IndexPart part in index.Parts.Where(part => MayHaveProblems(part.Info)))
        {
            for (IndexQuery? query = new(index.Definition) { ProblemsOnly = true }; query is not null;)
            {
                KeyValuePage page =
                    await part.Store.ReadIndexAsync(query with { Limit = Math.Clamp(left, 1, PageItems) }, Level, stop);
                foreach (KeyValueItem item in page.Items)
                {
                    if (left-- == 0)
                    {
                        await Console.Error.WriteLineAsync(
                            "There are more such items. Raise --limit to list them.", CancellationToken.None);
                        return;
                    }

                    IndexText.WriteProblem(context, index.Definition, part.Partition, item);
                }

                query = page.HasMore ? query.ContinueAfter(page.Items[^1]) : null;
            }
        }
    }

    // A policy may hide the counts. Reading the items then tells which right is missing.
    private static bool MayHaveProblems(IndexInfo? info) => info is { HasProblems: true };

    private static async Task DropAsync(ClientContext context)
    {
        ClusterIndex index = await FindOneAsync(context, ReadConsistency.Linearizable);
        (IndexDefinition definition, string name) = (index.Definition, index.Definition.Name);
        if (definition.IsUnique)
        {
            Confirmation.Require(
                context.Arguments,
                $"Index {definition} is unique. Without it the store accepts duplicates, unless another unique index "
                + "refuses them, such as one that replaces it. A running service that still declares it refuses the "
                + "collection's writes until an instance restarts.");
        }

        await PartitionCalls.EachAsync(
            index.Parts, (part, stop) => part.Store.DropIndexAsync(definition, stop), default);
        context.Print(
            DataText.Printable($"Index {definition} was dropped."),
            new() { ["outcome"] = "dropped", ["name"] = name, ["prefix"] = definition.Prefix, ["id"] = definition.Id });
    }

    private static async Task<ClusterIndex[]> FindAsync(ClientContext context, string? name, ReadConsistency level)
    {
        (string? prefix, string? id) = (context.Arguments.GetValue(Prefix), context.Arguments.GetValue(Id));
        ClusterIndex[] found = Array.FindAll(
            await ClusterIndex.ListAsync(context, level),
            index => (name is null || name == index.Definition.Name)
                && (prefix is null || prefix == index.Definition.Prefix)
                && (id is null || id.Equals(index.Definition.Id, StringComparison.OrdinalIgnoreCase)));
        if (found.Length > 0)
        {
            return found;
        }

        string wanted = (name is null ? "" : $" '{name}'") + (prefix is null ? "" : $" on '{prefix}'")
            + (id is null ? "" : $" with the id '{id}'");
        throw new NodeException(
            ExitCode.KeyNotFound,
            $"Store '{context.StoreName ?? "kv"}' has no index{wanted}. See 'replication index list'.");
    }
}
