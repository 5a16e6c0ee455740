using System.CommandLine;
using Replication.Cli.Commands;

namespace Replication.Cli.Transfer;

/// <summary>What <c>import</c> and <c>export</c> share.</summary>
internal static class TransferCommand
{
    public static readonly Option<string> Log =
        CommandLine.Option("--log", "NAME", "a log, instead of a store", Name);

    // The library's messages name its own options.
    private static readonly (string Option, string Flag)[] Flags =
    [
        ("ImportOptions.KeyField", "--key"), ("ImportOptions.ValueField", "--value"),
        ("ImportOptions.KeyPrefix", "--key-prefix"), ("ImportOptions.AllowDuplicates", "--allow-duplicates"),
        ("ImportOptions.SearchFrom", "--search-from"), ("ImportOptions.IgnoreExpiry", "--ignore-expiry"),
        ("ExportOptions.IgnoreExpiry", "--ignore-expiry"), ("ImportOptions.SearchAfter", "--search-after"),
        ("ImportOptions.PartitionKey", "--partition-key"), ("ImportOptions.RecordsField", "--records"),
        ("ImportOptions.AllowUnproven", "--allow-unproven"), ("ExportOptions.AllowFiltered", "--allow-filtered"),
        ("ImportOptions.AllowFiltered", "--allow-filtered"),
    ];

    public static Option<bool> IgnoreExpiry { get; } =
        CommandLine.Flag("--ignore-expiry", "treat all keys as permanent");

    public static string Name(string text) =>
        string.IsNullOrWhiteSpace(text) ? throw new FormatException("a name is expected") : text;

    /// <summary>Defines a command whose action gets the log's name, or null if it is to work on a store.</summary>
    public static Command Define(Command command, Func<ClientContext, string?, Task> action) =>
        ClientContext.Define(command.With(Log).WithPartition(), async context =>
        {
            try
            {
                await action(context, LogOf(context));
            }
            catch (Exception e) when (WithFlags(e.Message) != e.Message)
            {
                throw new NodeException(
                    e is ReplicationException ? ExitCode.NotDone : ExitCode.BadSetting, WithFlags(e.Message), e);
            }
        });

    private static string WithFlags(string message) =>
        Flags.Aggregate(message, (text, name) => text.Replace(name.Option, name.Flag, StringComparison.Ordinal));

    private static string? LogOf(ClientContext context) =>
        context.Arguments.GetValue(Log) is not { } name ? null
        : context.StoreName is null ? name
        : throw new ArgumentException("Give either --store or --log.");
}
