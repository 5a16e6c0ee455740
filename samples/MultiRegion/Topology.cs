using System.Net;

namespace MultiRegion;

/// <summary>Addresses and directories: all that differs between containers and local processes.</summary>
internal sealed record Topology(string Root, int BasePort, bool InContainers)
{
    public const int PortCount = 13;

    public IPAddress ListenAddress => InContainers ? IPAddress.Any : IPAddress.Loopback;

    /// <summary>Gets the switch of the line between east and west.</summary>
    public DnsEndPoint LineSwitch => At("wan", 0);

    public string Home(Region region) => Path.Combine(Root, region.Name);

    public string Settings(Region region) => Path.Combine(Home(region), "appsettings.json");

    /// <summary>Gets the directory with all certificates, and a file of client settings for each region.</summary>
    public string OperatorHome => Path.Combine(Root, "operator");

    public string Certificates(Region region) => Path.Combine(OperatorHome, region.Name);

    public DnsEndPoint Node(Region region) => At(region.Name, 1 + region.Index);

    /// <summary>Gets where the other regions reach a region's node.</summary>
    public DnsEndPoint Route(Region region) => At("wan", 4 + region.Index);

    public DnsEndPoint PowerSwitch(Region region) => At(region.Name, 7 + region.Index);

    public DnsEndPoint Http(Region region) => At(region.Name, 10 + region.Index);

    /// <summary>Gets the port that compose.yaml publishes for a region's HTTP.</summary>
    public int PublishedPort(Region region) => BasePort + 16 + region.Index;

    public static string UrlOf(DnsEndPoint address, string scheme = "https") =>
        $"{scheme}://{address.Host}:{address.Port}";

    private DnsEndPoint At(string service, int offset) => new(InContainers ? service : "127.0.0.1", BasePort + offset);
}
