using System.CommandLine;
using System.CommandLine.Invocation;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Access;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Federation;

namespace Replication.Cli.Gateway;

/// <summary>Shows the read plan of a key, from a running gateway or from its file.</summary>
internal static class ExplainCommand
{
    private static readonly Argument<ReadOnlyMemory<byte>> Key = CommandLine.Argument<ReadOnlyMemory<byte>>(
        "KEY", "the key, as UTF-8 text",
        text => text.Length > 0 ? Encoding.UTF8.GetBytes(text) : throw new FormatException("a key is expected"));

    public static Command Create()
    {
        Command command = ClientContext.Define(
            new Command("explain", "Show which sources a gateway would read a key from.") { Key }.WithConsistency(),
            AskGatewayAsync);
        command.Options.Single(option => option.Name == SettingOptions.Config).Description =
            "a gateway's YAML file, to plan without a running gateway; or a .json file with client settings";
        var online = (AsynchronousCommandLineAction)command.Action!;
        return command.Runs(async parsed => parsed.ValuesOf(SettingOptions.Config)
            .LastOrDefault(path => !path.EndsWith(".json", StringComparison.OrdinalIgnoreCase)) is { } yaml
                ? await PlanAsync(yaml, parsed)
                : (ExitCode)await online.InvokeAsync(parsed));
    }

    private static async Task AskGatewayAsync(ClientContext context)
    {
        if (context.Settings.Change.Endpoints.Count == 0)
        {
            throw new ArgumentException("Give --endpoints of a running gateway, or --config with its YAML file.");
        }

        ParseResult parsed = context.Arguments;
        string store = (await context.OpenStoreAsync()).Name;
        Print(parsed, await context.Client.Gateway(store)
            .ExplainAsync(parsed.GetValue(Key), StoreOptions.ConsistencyOf(parsed)));
    }

    private static async Task<ExitCode> PlanAsync(string path, ParseResult parsed)
    {
        using GatewayFile file = GatewayFile.Load(path, parsed);
        await using AccessController? access =
            file.Settings.Network.Access.PolicyFile is { } policy ? new(AccessPolicy.Load(policy)) : null;
        file.Federation.Access = access;
        foreach (string warning in StartupChecks.WarningsOf(file).Concat(access?.Policy.Warnings ?? []))
        {
            await Console.Error.WriteLineAsync($"Warning: {warning}");
        }

        await using FederatedReader reader = new(file.Federation);
        Print(parsed, await new GatewayReader(reader).ExplainAsync(
            parsed.GetValue(Key), new(null, StoreOptions.ConsistencyOf(parsed), default), CancellationToken.None));
        return ExitCode.Stopped;
    }

    private static void Print(ParseResult parsed, string json)
    {
        JsonArray plans = JsonNode.Parse(json)!["plans"]!.AsArray();
        if (parsed.GetValue(CommandLine.Json) || plans.Count == 0)
        {
            Console.WriteLine(parsed.GetValue(CommandLine.Json) ? json : "No mount covers the key, so it is absent.");
            return;
        }

        foreach (JsonNode? plan in plans)
        {
            Console.WriteLine(DataText.Printable($"Mount '{plan!["mount"]}', source key '{plan["sourceKey"]}'"));
            Terminal.WriteTable(
                ["Order", "Source", "Region", "Level", "Reason"],
                plan["steps"]!.AsArray().Select((step, i) => Row($"{i + 1}", step!))
                    .Concat(plan["excluded"]!.AsArray().Select(step => Row("excluded", step!))));
        }

        static string[] Row(string order, JsonNode step) =>
            [order, $"{step["source"]}", $"{step["region"] ?? "-"}", $"{step["level"]}", $"{step["reason"]}"];
    }
}
