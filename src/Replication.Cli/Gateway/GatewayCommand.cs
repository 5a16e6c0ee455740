using System.CommandLine;
using System.Net;
using Microsoft.Extensions.Logging;
using Replication.Cli.Commands;
using Replication.Cli.Http;
using Replication.Cli.Settings;
using Replication.Grpc;
using Replication.Parsing;

namespace Replication.Cli.Gateway;

/// <summary>Serves a federation until the process is asked to stop.</summary>
internal static class GatewayCommand
{
    private const int DefaultPort = 7100;

    public static Command Create()
    {
        Option<string> config = CommandLine.Option(
            SettingOptions.Config, "FILE", "YAML file with the sources and mounts", SettingText.Path);
        config.Required = true;
        Command command = new Command("gateway", "Serve several clusters and databases as one read-only store.")
            .With(config).WithSettings(GatewayFile.SettingNames);
        command.Options.Single(option => option.Name == "--listen").Description =
            $"where to listen; port 0 takes a free one (127.0.0.1:{DefaultPort})";
        return command.Runs(parsed => RunAsync(parsed.GetRequiredValue(config), parsed));
    }

    private static async Task<ExitCode> RunAsync(string path, ParseResult parsed)
    {
        WatchedFiles files = new();
        using GatewayFile file = GatewayFile.Load(path, parsed, files);
        GrpcTransportOptions network = file.Settings.Network;
        network.Listen = file.Settings.Listen ?? new IPEndPoint(IPAddress.Loopback, DefaultPort);
        network.CertificateFiles = Tls.FilesOf(file.Settings);
        using StopSignals signals = new();
        using ILoggerFactory loggers = RunCommand.CreateLoggers(file.Settings.LogLevel);
        await using OperationsServer operations = await OperationsServer.StartAsync(file.Settings, loggers);
        ReportLine.Http(operations.Address);
        GatewayServer server = Tls.Create(() => new GatewayServer(network, file.Federation.Store, loggers));
        (file.Federation.Access, file.Federation.LoggerFactory) = (server.Access, loggers);
        file.Federation.RequiresAttestedRegion = server.Access is not null;
        string? region = file.Federation.Region ??= server.Access?.Region;

        // The server stops before the sources do.
        ILogger logger = loggers.CreateLogger("Replication.Federation");
        LoadedFederation first = new(file, logger);
        await using ReloadingReader reader = new(first, files, next => GatewayFile.Load(path, parsed, next), logger);
        await using (server)
        {
            if (server.Access?.Region is { } attested && !attested.Equals(region, StringComparison.OrdinalIgnoreCase))
            {
                throw new ArgumentException(
                    $"{path}: region is '{region}', but the certificate attests '{attested}'. Correct one of them.");
            }

            if (file.AuditLog is { } log)
            {
                server.Access!.Audit.AttachLog(log.Name, () => reader.File.AuditLog!);
            }

            using ReloadSignal reload = new();
            reload.Reload = () =>
            {
                reader.RequestReload();
                return server.ReloadAsync();
            };
            await first.WarmUpAsync(null, CancellationToken.None);
            try
            {
                await server.StartAsync(reader, CancellationToken.None);
            }
            catch (IOException e)
            {
                throw new NodeException(ExitCode.BadAddress, $"Cannot listen on {network.Listen}: {e.Message}", e);
            }

            operations.Attach(server);
            ReportLine.Write(new()
            {
                ["event"] = "ready",
                ["address"] = ReportLine.Plain(server.Address!),
                ["pid"] = Environment.ProcessId,
            });
            await RunCommand.UntilAsync(signals.Requested);
        }

        return ExitCode.Stopped;
    }
}
