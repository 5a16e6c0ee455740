using System.CommandLine;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Finds what a data command works on: an ordinary store or log, one partition, or all partitions.</summary>
internal static class PartitionOptions
{
    public static Option<int?> Number { get; } = CommandLine.Option<int?>(
        "--partition", "NUMBER", "only this partition, counted from 0", text => Quantities.Count(text));

    public static Option<string> Key { get; } = CommandLine.Option(
        "--partition-key", "KEY", "the partition that has this key or tag",
        text => text.Length > 0 ? text : throw new FormatException("a key is expected"));

    public static Command WithPartition(this Command command) => command.With(Number, Key);

    public static bool HasChosenPartition(this ClientContext context) =>
        context.Arguments.GetValue(Number) is not null || context.Arguments.GetValue(Key) is not null;

    /// <summary>Opens a partitioned store; null if the store is ordinary or the user chose a partition.</summary>
    public static async Task<PartitionedStore?> OpenWholeStoreAsync(this ClientContext context, string? store = null)
    {
        string name = store ?? context.StoreName ?? "kv";
        return !context.HasChosenPartition() && await context.CountPartitionsAsync(name) is int count
            ? new(name, [.. PartitionName.GroupsOf(name, count).Select(group => PartitionOf(context, group))])
            : null;
    }

    /// <summary>Opens an ordinary store, the partition that the user chose, or the one that a function finds.</summary>
    public static async Task<IKeyValueStore> OpenPartitionAsync(
        this ClientContext context, Func<PartitionedStore, IKeyValueStore>? find = null)
    {
        if (find is not null && await context.OpenWholeStoreAsync() is { } whole)
        {
            return find(whole);
        }

        string name = context.StoreName ?? "kv";
        string group = await context.ChooseGroupAsync(name);
        return group == name ? context.Client.KeyValueStore(name) : PartitionOf(context, group);
    }

    public static Task<IKeyValueStore> OpenStoreOfKeyAsync(this ClientContext context, StoreBytes key) =>
        context.OpenPartitionAsync(whole => whole.PartitionFor(key));

    /// <summary>Opens a log with all its partitions; null if it is an ordinary one.</summary>
    public static async Task<PartitionedLog?> OpenPartitionedLogAsync(this ClientContext context, string name) =>
        await context.CountPartitionsAsync(name) is int count
            ? new(name, [.. PartitionName.GroupsOf(name, count).Select(context.Client.ReplicatedLog)])
            : null;

    /// <summary>Gets the name of an ordinary group, or that of the partition that the user must choose.</summary>
    public static async Task<string> ChooseGroupAsync(this ClientContext context, string name)
    {
        (int? number, string? key) = (context.Arguments.GetValue(Number), context.Arguments.GetValue(Key));
        if (await context.CountPartitionsAsync(name) is not int count)
        {
            return !context.HasChosenPartition() ? name : throw new ArgumentException(
                $"There is no partitioned store or log '{name}'. Check the name, or omit --partition and "
                + "--partition-key.");
        }

        int index = (number, key) switch
        {
            (int given, null) when given >= 0 && given < count => given,
            (null, not null) => PartitionKey.PartitionOf(key, count),
            _ => throw new ArgumentException(
                $"'{name}' has {count} partitions, and this command needs one. Give either --partition-key KEY, or "
                + $"--partition with a number from 0 to {count - 1}."),
        };
        return new PartitionName(name, index, count).ToString();
    }

    // A session can cover more partitions than fit in one token, so each gets its own.
    private static IKeyValueStore PartitionOf(ClientContext context, string group) => context.Session.IsEmpty
        ? context.Client.KeyValueStore(group)
        : context.Client.KeyValueStore(group).WithSession(new(context.Session.For(group)));
}
