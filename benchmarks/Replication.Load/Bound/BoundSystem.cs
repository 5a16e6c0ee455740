using System.Diagnostics;
using System.Globalization;
using KvProcesses.Processes;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Bound;

/// <summary>Three processes of Replication.Bound: what the machine gives without consensus, store and gRPC.</summary>
internal sealed class BoundSystem(LoadOptions options) : ILoadedSystem
{
    private readonly List<Process> _nodes = [];
    private int _port;

    public string Name => "bound";

    public string Description =>
        "no consensus: sockets, group commit on a preallocated log, a majority flushed; a socket per client";

    public IReadOnlyList<StoreCall> Operations => [StoreCall.Put];

    public async Task StartAsync(string directory)
    {
        IReadOnlyList<int> ports = FreePorts.Take(3);
        _port = ports[0];
        await StartNodeAsync(directory, ports[1]);
        await StartNodeAsync(directory, ports[2]);
        await StartNodeAsync(directory, ports[0], ports[1], ports[2]);
    }

    public Task<IClients> ConnectAsync(Workload load) =>
        Task.FromResult<IClients>(new BoundClients(_port, load.Clients));

    // The leader is started last.
    public ServerTimes Times() => new(
        _nodes.Aggregate(TimeSpan.Zero, (sum, n) => sum + ServerProcess.TimeOf(n)), ServerProcess.TimeOf(_nodes[^1]));

    public ValueTask DisposeAsync()
    {
        foreach (Process node in _nodes)
        {
            node.Kill();
            node.WaitForExit();
            node.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    private async Task StartNodeAsync(string directory, int port, params int[] followers)
    {
        Process node = ServerProcess.Start(SlowFlush.Wrapper(options.FlushTimeMicroseconds),
        [
            "dotnet", Path.Combine(AppContext.BaseDirectory, "Replication.Bound.dll"),
            port.ToString(CultureInfo.InvariantCulture),
            Path.Combine(directory, $"{port}"),
            .. followers.Select(f => f.ToString(CultureInfo.InvariantCulture)),
        ],
        start =>
        {
            (start.RedirectStandardInput, start.RedirectStandardOutput) = (true, true);

            // What arrives is handled by the thread that read it, as in KvNode. With fewer of those it is quicker.
            start.Environment["DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS"] = "1";
            start.Environment["DOTNET_SYSTEM_NET_SOCKETS_THREAD_COUNT"] =
                Math.Max(1, Environment.ProcessorCount - 1).ToString(CultureInfo.InvariantCulture);
        });
        _nodes.Add(node);
        if (await node.StandardOutput.ReadLineAsync() != "ready")
        {
            throw new InvalidOperationException("A node of the bound ended before it was ready.");
        }
    }
}
