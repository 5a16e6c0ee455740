using System.Text.Json.Nodes;
using static MultiRegion.Topology;

namespace MultiRegion;

/// <summary>Gives each region a certificate and a settings file.</summary>
internal static class Setup
{
    public static async Task RunAsync(Topology topology, CancellationToken token)
    {
        string marker = Path.Combine(topology.OperatorHome, "setup-complete");
        if (File.Exists(marker))
        {
            return;
        }

        if (Directory.Exists(topology.Certificates(Region.North)))
        {
            throw new IOException("An earlier setup was interrupted. Run 'docker compose down --volumes' first.");
        }

        Directory.CreateDirectory(topology.OperatorHome);
        await InitializeAsync(topology, Region.North, token);
        await Task.WhenAll(
            InitializeAsync(topology, Region.East, token), InitializeAsync(topology, Region.West, token));
        await File.WriteAllTextAsync(marker, "", token);
    }

    // East and west get exactly these values.
    private static JsonObject Standby(Topology topology) => new()
    {
        ["Clusters"] = new JsonObject
        {
            ["east"] = UrlOf(topology.Route(Region.East)),
            ["west"] = UrlOf(topology.Route(Region.West)),
        },
        ["Primary"] = "east",
        ["Arbiter"] = UrlOf(topology.Route(Region.North)),
    };

    private static async Task InitializeAsync(Topology topology, Region region, CancellationToken token)
    {
        string issuer = region == Region.North ? "" : " --ca north";
        await Programs.RunToolAsync(
            topology.OperatorHome, $"certs --output {region.Name} --cluster-id {region.Name} --nodes 1{issuer}", token);
        string home = Directory.CreateDirectory(topology.Home(region)).FullName;
        foreach (string file in (string[])["ca.pem", "node1.pem", "node1.key"])
        {
            File.Copy(Path.Combine(topology.Certificates(region), file), Path.Combine(home, file));
        }

        JsonObject node = new()
        {
            ["ClusterName"] = region.Name,
            ["NodeId"] = 1,
            ["Members"] = new JsonObject { ["1"] = UrlOf(topology.Node(region)) },
            ["Authority"] = "ca.pem",
            ["Certificate"] = "node1.pem",
            ["CertificateKey"] = "node1.key",
            ["RequireClientCertificate"] = true,

            // All nodes share one machine, which may be small.
            ["ConnectTimeout"] = "5s",
        };
        if (region != Region.North)
        {
            node["Host"] = new JsonObject { ["Standby"] = Standby(topology) };
        }

        JsonObject client = new()
        {
            ["ClusterName"] = region.Name,
            ["Endpoints"] = UrlOf(topology.Node(region)),
            ["Authority"] = $"{region.Name}/ca.pem",
            ["Certificate"] = $"{region.Name}/operator.pem",
            ["CertificateKey"] = $"{region.Name}/operator.key",
        };
        await WriteAsync(topology.Settings(region), node);
        await WriteAsync(Path.Combine(topology.OperatorHome, $"{region.Name}.json"), client);

        Task WriteAsync(string path, JsonObject settings) =>
            File.WriteAllTextAsync(path, new JsonObject { ["Replication"] = settings }.ToString(), token);
    }
}
