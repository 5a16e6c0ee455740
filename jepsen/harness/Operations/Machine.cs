using Replication.TestSupport;

namespace Harness.Operations;

/// <summary>A machine with one node.</summary>
/// <param name="name">Names its directory and its log.</param>
/// <param name="region">Its region.</param>
internal sealed class Machine(string name, string region)
{
    public string Name { get; } = name;

    public string Region { get; } = region;

    public int Port { get; init; } = FreePorts.TakeRange(1);

    public int HttpPort { get; } = FreePorts.TakeRange(1);

    /// <summary>Gets or sets the node's id; 0 until the cluster has listed it.</summary>
    public int Id { get; set; }

    /// <summary>Gets or sets the options that only this node has, such as a founder's id.</summary>
    public string Options { get; set; } = "";

    public string Address => $"127.0.0.1:{Port}";
}
