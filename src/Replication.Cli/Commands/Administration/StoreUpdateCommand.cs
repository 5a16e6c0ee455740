using System.CommandLine;
using System.Globalization;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Changes the replica count of a store or log.</summary>
internal static class StoreUpdateCommand
{
    private const int All = 0;

    private static readonly Option<int?> Replicas = CommandLine.Option<int?>(
        "--replicas", "NUMBER", "how many nodes hold it, or 'all' to undo hand-chosen members", text =>
            text == "all" ? All
            : int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int count)
                && count is > 0 and <= StoreLayout.MaxReplicas ? count
            : throw new FormatException($"a number from 1 to {StoreLayout.MaxReplicas} or 'all' is expected"));

    public static Command Create(Argument<string> name) => ClientContext.Define(
        new("update", "Change how many nodes hold a store or log, and wait.") { name, Replicas },
        context => RunAsync(context, context.Arguments.GetRequiredValue(name)),
        hasStore: false).WithSettings("ChangeTimeout");

    private static async Task RunAsync(ClientContext context, string name)
    {
        int count = context.Arguments.GetValue(Replicas)
            ?? throw new FormatException("--replicas is missing. Give a number, or 'all'.");
        using IDisposable interrupt =
            Terminal.OnInterrupt("An accepted update continues. Run the command again to wait for it.");
        await (count == All ? UnpinAsync(context, name) : ResizeAsync(context, name, count));
    }

    private static async Task UnpinAsync(ClientContext context, string name)
    {
        await context.GetGroupsAsync();
        using ReplicationClient patient =
            new(ClientContext.OptionsOf(context.Settings, context.Settings.Change.Timeout));
        await context.Client.WaitAsync("Updating", patient.UpdateStoreAsync(name, replicas: null));
        context.Print($"'{name}' is on every node.", new() { ["name"] = name, ["replicas"] = null });
    }

    private static async Task ResizeAsync(ClientContext context, string name, int count)
    {
        await ScalingCommands.FollowAsync(context, progress => context.Client.UpdateStoreAsync(name, count, progress));
        context.Print(
            $"'{name}' has {count} replica{(count == 1 ? "" : "s")}.", new() { ["name"] = name, ["replicas"] = count });
        if (count < 3)
        {
            await Console.Error.WriteLineAsync("Warning: with fewer than three replicas, it tolerates no failure.");
        }
    }
}
