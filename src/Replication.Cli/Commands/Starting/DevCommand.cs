using System.CommandLine;
using Microsoft.Extensions.Logging;
using Replication.Cli.Http;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Settings;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Runs a local cluster until a signal or a fault stops it.</summary>
/// <remarks>It reads no settings from the environment or from files, which may describe a production node.</remarks>
internal static class DevCommand
{
    private static readonly Option<int?> Nodes = CommandLine.Number("--nodes", "number of nodes (3)", 7);

    private static readonly Option<int?> Port =
        CommandLine.Number("--port", "port of node 1; the others count upwards (7001)", ushort.MaxValue);

    public static Command Create()
    {
        Option<string> directory = CommandLine.Option(
            "--data-directory", "PATH", "keep the data here (default: deleted on exit)", SettingText.Path);
        Command command = new("dev", "Run a local cluster until Ctrl+C.") { Nodes, Port, directory };
        command.WithSettings("Stores", "Logs", "LogLevel", "LeaseDuration");
        command.WithSettings([.. NodeSettingTable<NodeSettings>.Stores.Select(s => s.Name)]);
        command.WithSettings(["Http", .. NodeSettingTable<NodeSettings>.Access.Select(s => s.Name)]);
        command.WithSettings(["Etcd", "EtcdStore", "EtcdPasswords", "EtcdTokenLifetime"]);
        command.Options.Single(o => o.Name == "--stores").Aliases.Add("--store");
        return command.WithSettings("EncryptionKey").Runs(ExecuteAsync);
    }

    private static async Task<ExitCode> ExecuteAsync(ParseResult parsed)
    {
        int nodes = parsed.GetValue(Nodes) ?? DevCluster.DefaultNodes;
        int port = parsed.GetValue(Port) ?? DevCluster.DefaultPort;
        if (port + nodes - 1 > ushort.MaxValue)
        {
            throw new NodeException(ExitCode.BadSetting, $"--port {port} is too high for {nodes} consecutive ports.");
        }

        NodeSettings settings = SettingSources.ReadCommandLine(parsed);
        AccessSettings.RequireAuditLog(settings);
        settings.Etcd.Validate(settings, nodes);
        Uri[] addresses = DevCluster.Addresses(port, nodes);
        using StopSignals signals = new();
        using ILoggerFactory loggers =
            RunCommand.CreateLoggers(parsed.ValuesOf("--log-level").Any() ? settings.LogLevel : LogLevel.Error);
        await using OperationsServer operations = await OperationsServer.StartAsync(settings, loggers);
        settings.Etcd.Metrics = operations.ServeMetricsAsync;
        await using DevCluster cluster = new(settings.DataDirectory, addresses, settings, loggers)
        {
            ReadSettings = () => SettingSources.ReadCommandLine(parsed),
            NodeStarted = operations.Attach,
        };
        try
        {
            await Terminal.WithProgressAsync("Starting nodes", Task.Run(() => cluster.StartAsync(signals.Requested)));
            Announce(cluster, addresses, operations.Address, settings.Stores, parsed.GetValue(CommandLine.Json));
            await cluster.RunAsync(signals.Requested);
        }
        catch (OperationCanceledException) when (signals.Requested.IsCancellationRequested)
        {
            // Ctrl+C during the start.
        }

        return ExitCode.Stopped;
    }

    private static void Announce(
        DevCluster cluster, Uri[] addresses, Uri? http, IReadOnlyList<string> stores, bool isJson)
    {
        string[] endpoints = [.. addresses.Select(ReportLine.Plain)];
        if (isJson)
        {
            ReportLine.Http(http);
            cluster.EtcdServers.ForEach(server => ReportLine.Etcd(server.Address));
            ReportLine.Write(new()
            {
                ["event"] = "ready",
                ["endpoints"] = endpoints.ToJsonArray(),
                ["path"] = cluster.Root,
                ["pid"] = Environment.ProcessId,
            });
            return;
        }

        string options = (addresses[0].Port == DevCluster.DefaultPort ? "" : $" --endpoints {addresses[0].Authority}")
            + (stores.Contains("kv") ? "" : $" --store {stores[0]}");
        Terminal.WriteTable(["Node", "Address"], endpoints.Select((address, i) => new[] { $"{i + 1}", address }));
        Console.WriteLine($"Data: {cluster.Root}{(cluster.IsTemporary ? " (deleted on exit)" : "")}");
        if (http is not null)
        {
            Console.WriteLine($"Dashboard: {http}  Metrics: {http}metrics");
        }

        if (cluster.EtcdServers.Count > 0)
        {
            Console.WriteLine($"etcd API: {string.Join(',', cluster.EtcdServers.Select(s => s.Address.Authority))}");
        }

        Console.WriteLine($"Try: replication put greeting hello{options}");
        Console.WriteLine("The cluster is ready. Press Ctrl+C to stop it.");
    }
}
