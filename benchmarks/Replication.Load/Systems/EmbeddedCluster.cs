using System.Diagnostics;
using System.Globalization;
using Replication.TestSupport;

namespace Replication.Load.Systems;

/// <summary>Three processes that each embed a node. The leader's process generates the load.</summary>
internal sealed class EmbeddedCluster : IDisposable
{
    private readonly Process[] _nodes;
    private long _acknowledgedSum;

    public EmbeddedCluster(string library, string folder)
    {
        Library = library;
        string ports = string.Join(',', FreePorts.Take(3));
        _nodes = [Start(0), Start(1), Start(2)];

        Process Start(int index)
        {
            string[] arguments =
            [
                Path.Combine(AppContext.BaseDirectory, "Replication.Embedded.dll"), "node", "--library", library,
                "--ports", ports, "--index", $"{index}", "--directory", Path.Combine(folder, $"{library}{index}"),
            ];
            return Process.Start(new ProcessStartInfo("dotnet", arguments)
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            })!;
        }
    }

    public string Library { get; }

    /// <summary>Runs a load, and checks that every node then has exactly the acknowledged commands.</summary>
    /// <returns>Commands per second.</returns>
    public async Task<double> LoadAsync(TimeSpan duration)
    {
        string[] leads = await WaitAsync("leader", answers => answers.Contains(bool.TrueString));
        Process leader = _nodes[Array.IndexOf(leads, bool.TrueString)];
        string[] result = (await AskAsync(leader, $"{duration.TotalMilliseconds}")).Split(' ');
        _acknowledgedSum += long.Parse(result[1], CultureInfo.InvariantCulture);
        await WaitAsync("sum", sums => sums.All(sum => sum == $"{_acknowledgedSum}"));
        return double.Parse(result[0], CultureInfo.InvariantCulture);
    }

    public void Dispose() => Array.ForEach(_nodes, ServerProcess.Stop);

    private async Task<string[]> WaitAsync(string request, Func<string[], bool> isExpected)
    {
        for (int attempt = 0; ; attempt++)
        {
            string[] answers = await Task.WhenAll(_nodes.Select(node => AskAsync(node, request)));
            if (isExpected(answers))
            {
                return answers;
            }

            await (attempt < 600 ? Task.Delay(50) : throw new InvalidOperationException(
                $"The nodes of {Library} report an unexpected {request}: {string.Join(", ", answers)}."));
        }
    }

    private async Task<string> AskAsync(Process node, string request)
    {
        await node.StandardInput.WriteLineAsync(request);
        return await node.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException($"A node of {Library} ended.");
    }
}
