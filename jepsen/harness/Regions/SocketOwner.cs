using System.Net;
using System.Net.Sockets;

namespace Harness.Regions;

/// <summary>Finds which of the harness's nodes opened a loopback connection. Needs Linux.</summary>
internal static class SocketOwner
{
    // The columns are in proc_net(5). A dual-mode socket is in the second table.
    private static readonly string[] Tables = ["/proc/net/tcp", "/proc/net/tcp6"];

    /// <summary>Gets the caller's region; null if the caller has exited or closed the connection.</summary>
    public static Region? Find(Socket accepted, IEnumerable<Region> regions) => Find(
        accepted, regions, each => each.Driver.Nodes.Where(each.Driver.IsRunning).Select(each.Driver.ProcessIdOf));

    /// <summary>Gets the owner of the calling process; null if that has exited or closed the connection.</summary>
    public static T? Find<T>(Socket accepted, IEnumerable<T> owners, Func<T, IEnumerable<int>> processesOf)
        where T : class
    {
        try
        {
            string from = $":{((IPEndPoint)accepted.RemoteEndPoint!).Port:X4}";
            string to = $":{((IPEndPoint)accepted.LocalEndPoint!).Port:X4}";
            HashSet<string?> sockets =
            [
                .. Tables.Where(File.Exists).SelectMany(File.ReadLines)
                    .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                    .Where(row => row[1].EndsWith(from, StringComparison.Ordinal)
                        && row[2].EndsWith(to, StringComparison.Ordinal))
                    .Select(row => $"socket:[{row[9]}]"),
            ];
            return owners.FirstOrDefault(owner => processesOf(owner)
                .SelectMany(process => Directory.GetFileSystemEntries($"/proc/{process}/fd"))
                .Any(descriptor => sockets.Contains(new FileInfo(descriptor).LinkTarget)));
        }
        catch (Exception error) when (
            error is IOException or UnauthorizedAccessException or InvalidOperationException or SocketException)
        {
            return null;
        }
    }
}
