using System.Diagnostics;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Replication.Compatibility.Tests.Support;
using static Replication.Compatibility.Tests.Support.FixtureNodes;

namespace Replication.FixtureWriter;

/// <summary>Loses nodes 3 and 4 of four, runs the release's <c>recover</c>, and copies the survivors at its stages.
/// It needs release 0.4 or later.</summary>
internal sealed class RecoveryFixtureWriter(string live, string output, string libraries)
{
    // A survivor logs these events after it has saved the stage, and before it replies.
    private static readonly Dictionary<int, string> Stages = new() { [5700] = "fenced", [5701] = "planned" };
    private static readonly int[] Survivors = [1, 2];

    private readonly HashSet<(int Node, string Stage)> _reached = [];
    private readonly Lock _copying = new();

    public async Task WriteAsync()
    {
        List<FixtureContent> contents = [];
        await using (FixtureNodes nodes = new(live, minute: 0) { LoggerOf = node => new Events(node, OnEvent) })
        {
            nodes.Initialize(nodes: 4);
            await nodes.StartAsync(1, 2, 3, 4);
            await FixtureWrites.CreateGroupsAsync(nodes[1], replicas: 3);
            await FixtureWrites.WriteAsync(nodes[1], round: 1);

            // A read brings a node's replicas up to date, so the recovery loses nothing.
            await FixtureContent.ReadAsync(nodes[2]);
            contents.Add(await FixtureContent.ReadAsync(nodes[1]));
            await Task.WhenAll(nodes.StopAsync(3), nodes.StopAsync(4));

            await RecoverAsync(nodes.Member(1).Address);
            contents.Add(await FixtureContent.ReadAsync(nodes[1]));
        }

        NodeFiles.Copy(live, Path.Combine(output, "finished"));
        ClusterManifest manifest = new(contents, Etcd: [], Placement: [], ShopPosition: "", EventsPosition: "");
        File.WriteAllText(Path.Combine(output, ClusterManifest.FileName), JsonSerializer.Serialize(manifest));
    }

    private async Task RecoverAsync(Uri endpoint)
    {
        using var tool = Process.Start("dotnet",
        [
            Path.Combine(libraries, "Replication.Cli.dll"), "recover", "--lost-nodes", "3,4",
            "--accept-data-loss", $"{ClusterId}", "--endpoints", endpoint.Authority, "--timeout", "1min",
        ]);
        await tool.WaitForExitAsync();
        if (tool.ExitCode != 0)
        {
            throw new InvalidOperationException($"The recovery ended with exit code {tool.ExitCode}.");
        }
    }

    // The recovery waits for this call, so the copy has the files that killing both survivors would leave.
    private void OnEvent(int node, int id)
    {
        lock (_copying)
        {
            if (Stages.TryGetValue(id, out string? stage) && _reached.Add((node, stage))
                && Array.TrueForAll(Survivors, each => _reached.Contains((each, stage))))
            {
                foreach (string folder in Survivors.Select(each => $"node{each}"))
                {
                    NodeFiles.Copy(Path.Combine(live, folder), Path.Combine(output, stage, folder));
                }
            }
        }
    }

    private sealed class Events(int node, Action<int, int> logged) : ILoggerFactory, ILogger
    {
        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => logged(node, eventId.Id);

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
