using System.Diagnostics;
using Aspire.Hosting.ApplicationModel;

namespace Replication.Aspire.Hosting;

/// <summary>The directory of a cluster whose data lasts as long as the app host.</summary>
internal sealed class TemporaryData
{
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(15);

    private readonly Lazy<string> _path = new(() => Directory.CreateTempSubdirectory("replication-aspire-").FullName);

    /// <summary>Gets the directory, and creates it at the first call.</summary>
    public string Path => _path.Value;

    /// <summary>Deletes the directory. Aspire has asked the nodes to stop, but does not wait for them.</summary>
    public async Task DeleteAsync(IEnumerable<CustomResourceSnapshot> nodes)
    {
        if (!_path.IsValueCreated)
        {
            return;
        }

        using CancellationTokenSource limit = new(ExitTimeout);
        await Task.WhenAll(
                from node in nodes
                where !KnownResourceStates.TerminalStates.Contains(node.State?.Text)
                from property in node.Properties
                where property is { Name: "executable.pid", Value: int and > 0 }
                select ExitAsync((int)property.Value!, limit.Token))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            Directory.Delete(Path, recursive: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // What remains is in the system's temporary directory, and must not fail the app host's shutdown.
        }
    }

    // Throws if the process has already gone.
    private static async Task ExitAsync(int id, CancellationToken cancellationToken)
    {
        using Process process = Process.GetProcessById(id);
        await process.WaitForExitAsync(cancellationToken).ConfigureAwait(false);
    }
}
