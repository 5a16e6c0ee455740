using System.Text.Json.Nodes;

namespace MultiRegion;

/// <summary>Gives each node a certificate, a settings file and an initialized data directory.</summary>
internal static class Setup
{
    public static async Task RunAsync(Topology topology)
    {
        // Only once: a node that lost its volume has forgotten its votes, and must not be initialized again.
        string authority = topology.Certificates("stretched");
        string marker = Path.Combine(authority, "setup-complete");
        if (File.Exists(marker))
        {
            return;
        }

        if (Directory.Exists(authority))
        {
            throw new IOException("An earlier setup was interrupted. Run 'docker compose down --volumes' first.");
        }

        await ReplicationTool.RunAsync("certs", "--output", authority);
        await Task.WhenAll(IssueAsync(Node.East), IssueAsync(Node.West));
        await Task.WhenAll(Node.All.Select(node => InitializeAsync(topology, node)));
        await File.WriteAllTextAsync(marker, "");

        Task IssueAsync(Node node) => ReplicationTool.RunAsync(
            "certs", "--output", topology.Certificates(node.Cluster), "--nodes", "1", "--ca", authority);
    }

    private static Task InitializeAsync(Topology topology, Node node)
    {
        string home = Directory.CreateDirectory(topology.Home(node)).FullName;
        Node[] members = Array.FindAll(Node.All, other => other.Cluster == node.Cluster);
        JsonObject settings = new()
        {
            ["NodeId"] = node.Id,
            ["ClusterId"] = File.ReadAllText(Copy("cluster-id")).Trim(),
            ["DataDirectory"] = Path.Combine(home, "data"),
            ["Listen"] = $"{topology.ListenAddress}:{topology.Address(node).Port}",
            ["Http"] = $"{topology.ListenAddress}:{topology.Dashboard(node).Port}",
            ["Endpoints"] = topology.Address(node).OriginalString, // For client commands that are given this file.
            ["Authority"] = Copy("ca.pem"),
            ["Certificate"] = Copy($"node{node.Id}.pem"),
            ["CertificateKey"] = Copy($"node{node.Id}.key"),
            ["RequireClientCertificate"] = true,
            ["LogLevel"] = "Error",

            // All nodes share one machine, which may be small.
            ["ConnectTimeout"] = "5s",
        };
        if (members.Length > 1)
        {
            settings["Timing"] = "wan";
            settings["Peer"] = string.Join(',', members.Where(peer => peer != node)
                .Select(peer => $"{peer.Id}={topology.Route(node.Region, peer).OriginalString}"));
        }

        File.WriteAllText(topology.Settings(node), new JsonObject { ["Replication"] = settings }.ToString());
        return ReplicationTool.RunAsync("init", "--config", topology.Settings(node), "--member",
            string.Join(',', members.Select(m => $"{m.Id}={topology.Address(m).OriginalString},region={m.Region}")));

        string Copy(string file)
        {
            string copy = Path.Combine(home, file);
            File.Copy(Path.Combine(topology.Certificates(node.Cluster), file), copy);
            return copy;
        }
    }
}
