using System.CommandLine;
using System.Net;
using Replication.Cli;
using Replication.Cli.Commands;
using Replication.Cli.Settings;
using Replication.Raft.Primitives;

namespace ServiceNode;

/// <summary>What the node is started with: the options of the tool's <c>run</c> that the harness uses, and where HTTP
/// is served.</summary>
internal sealed record NodeOptions
{
    public required int NodeId { get; init; }

    public required Guid ClusterId { get; init; }

    public required string DataDirectory { get; init; }

    public required IPEndPoint Listen { get; init; }

    public required IPEndPoint Http { get; init; }

    public required IReadOnlyDictionary<NodeId, Uri> Peers { get; init; }

    public required long CheckpointLogBytes { get; init; }

    public long LogBytesMax { get; init; }

    public long SnapshotBytesPerSecondMax { get; init; }

    public bool DirectLogWrites { get; init; }

    public bool AllowPlaintextBeyondLoopback { get; init; }

    public bool ExitWithInput { get; init; }

    /// <summary>Reads the command line.</summary>
    /// <exception cref="NodeException">An option is missing, unknown or malformed.</exception>
    public static NodeOptions Parse(IReadOnlyList<string> arguments)
    {
        Option<IPEndPoint> http = CommandLine.Option("--http", "IP:PORT", "where to serve HTTP", IPEndPoint.Parse);
        http.Required = true;
        Command run = new Command("run") { http }.WithHiddenSettings();
        ParseResult parsed = CommandLine.Parse(new Command("ServiceNode") { run }, arguments);
        NodeSettings settings = SettingSources.ReadCommandLine(parsed);
        RequiredSettings.Check(settings);
        RequiredSettings.Need(settings.Listen is null, "--listen");
        return new NodeOptions
        {
            NodeId = settings.Host.NodeId.Value,
            ClusterId = settings.Host.ClusterId,
            DataDirectory = settings.DataDirectory,
            Listen = settings.Listen!,
            Http = parsed.GetRequiredValue(http),
            Peers = settings.Network.PeerAddresses.AsReadOnly(),
            CheckpointLogBytes = settings.Host.CheckpointLogBytes,
            LogBytesMax = settings.Host.LogBytesMax,
            SnapshotBytesPerSecondMax = settings.Host.SnapshotBytesPerSecondMax,
            DirectLogWrites = settings.DirectLogWrites ?? true,
            AllowPlaintextBeyondLoopback = settings.Network.AllowPlaintextBeyondLoopback,
            ExitWithInput = settings.ExitWithInput,
        };
    }
}
