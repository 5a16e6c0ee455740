using System.Net;
using System.Net.Sockets;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Geo;
using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support.Situations;

/// <summary>Two clusters of three nodes, of which the west copies the east.</summary>
/// <remarks>Links store the other cluster's addresses, so the ports are fixed. They lie below those of
/// <see cref="FreePorts"/>, and a UDP socket reserves them in the same way.</remarks>
internal sealed class FixturePair(string root, int minute, Socket reservation) : IAsyncDisposable
{
    public const string Link = "dr";

    /// <summary>What a standby can read.</summary>
    public const Parts Copied = Parts.Values | Parts.Positions | Parts.Revisions;

    private const int Port = 14_901;

    public FixtureNodes East { get; } = new(Path.Combine(root, "cluster"), minute)
    {
        Ports = [Port, Port + 1, Port + 2],
    };

    public FixtureNodes West { get; } = new(Path.Combine(root, "linked"), minute)
    {
        Id = new("5b0e8c1e-74d2-4c3a-9f61-2a7d3e9b0c04"),
        Ports = [Port + 3, Port + 4, Port + 5],
    };

    public static async Task<FixturePair> ReserveAsync(string root, int minute)
    {
        Socket reservation = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        await Wait.RetryAsync(
            () => Task.Run(() => reservation.Bind(new IPEndPoint(IPAddress.Loopback, Port))),
            error => error is SocketException);
        return new(root, minute, reservation);
    }

    /// <summary>Waits until all six nodes have the same values.</summary>
    public Task WaitForCopiesAsync() => Wait.PassesAsync(async () =>
    {
        List<string> expected = await ReplicaContent.ReadAsync(East[1], Parts.Values);
        foreach (ReplicaHost host in East.Hosts.Concat(West.Hosts))
        {
            List<string> actual = await ReplicaContent.ReadAsync(host, Parts.Values);
            if (!expected.SequenceEqual(actual))
            {
                throw new InvalidOperationException(
                    $"Node {host.NodeId} differs: {string.Join(", ", expected.Except(actual))}");
            }
        }
    });

    public async Task<List<string>> ReadLinksAsync(int level)
    {
        List<string> lines = [];
        foreach (ReplicaHost host in (ReplicaHost[])[East[1], West[1]])
        {
            foreach (string group in host.Groups.Order(StringComparer.Ordinal))
            {
                GeoStatus status = await host.Links(group).GetStatusAsync();
                lines.Add($"{group} {status.Role} {status.Epoch} {status.ActiveActive?.Name} " + string.Join(
                    ',', status.Links.Select(link => $"{link.Name}:{link.IsManaged}:{link.Peer.ClusterId}")));
            }

            if (level >= 5)
            {
                StandbyStatus standby = await host.Standby.GetStatusAsync();
                lines.Add($"cluster {standby.Role} {standby.Epoch} {string.Join(',', standby.Excluded)}");
            }
        }

        return lines;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(East.DisposeAsync().AsTask(), West.DisposeAsync().AsTask());
        reservation.Dispose();
    }
}
