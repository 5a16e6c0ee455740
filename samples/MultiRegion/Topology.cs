using System.Net;
using Replication.Grpc;

namespace MultiRegion;

/// <summary>Addresses and directories: all that differs between containers and local processes.</summary>
/// <param name="BasePort">The WAN's control port. One port for each pair of a region and a node follows it, and then
/// one for each node's dashboard.</param>
internal sealed record Topology(string Root, int BasePort, bool InContainers)
{
    public static readonly string[] Regions = ["east", "west", "north"];

    public static int PortCount => 1 + ((Regions.Length + 1) * Node.All.Length);

    public IPAddress ListenAddress => InContainers ? IPAddress.Any : IPAddress.Loopback;

    public string WanHost => Host("wan");

    public string Home(Node node) => Path.Combine(Root, node.Name);

    public string Settings(Node node) => Path.Combine(Home(node), "node.json");

    public string Certificates(string cluster) => Path.Combine(Root, "certs", cluster);

    public Uri Address(Node node) => Route(node.Region, node);

    public Uri Dashboard(Node node) =>
        new($"http://{Host(node.Name)}:{BasePort + PortCount - Node.All.Length + Array.IndexOf(Node.All, node)}");

    /// <summary>Returns where a caller in a region reaches a node: directly, or through the WAN.</summary>
    public Uri Route(string from, Node to)
    {
        int port = BasePort + 1 + (Array.IndexOf(Regions, from) * Node.All.Length) + Array.IndexOf(Node.All, to);
        return new($"https://{(from == to.Region ? Host(to.Name) : WanHost)}:{port}");
    }

    public ReplicationClientOptions Operator(string from, Node to) =>
        Client(from, to, Certificates(to.Cluster), "operator");

    public ReplicationClientOptions Client(string from, Node to, string certificates, string identity) => new()
    {
        Endpoints = { Route(from, to) },
        DiscoverMembers = false, // Discovered addresses would bypass the WAN.
        ConnectTimeout = TimeSpan.FromSeconds(5),
        AttemptTimeout = TimeSpan.FromSeconds(5),
        ClusterId = Guid.Parse(File.ReadAllText(Path.Combine(certificates, "cluster-id"))),
        CertificateFiles = new()
        {
            AuthorityPath = Path.Combine(certificates, "ca.pem"),
            CertificatePath = Path.Combine(certificates, $"{identity}.pem"),
            KeyPath = Path.Combine(certificates, $"{identity}.key"),
        },
    };

    private string Host(string service) => InContainers ? service : "127.0.0.1";
}
