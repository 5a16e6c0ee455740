using System.Diagnostics;

namespace KvProcesses.Processes;

/// <summary>What a cluster of node processes is made of.</summary>
public sealed record NodeClusterOptions
{
    /// <summary>Gets the folder of the data directories and logs; null for one that ends with the cluster.</summary>
    public string? Directory { get; init; }

    /// <summary>Gets the number of nodes.</summary>
    /// <value>The default value is 3.</value>
    public int Nodes { get; init; } = 3;

    /// <summary>Gets more options for every node, each an option and its value.</summary>
    public IReadOnlyList<string> Options { get; init; } = [];

    /// <summary>Gets more options for one node.</summary>
    public Func<int, IReadOnlyList<string>> OptionsOf { get; init; } = static _ => [];

    /// <summary>Gets a program and its options to run every node under; empty for none.</summary>
    public IReadOnlyList<string> Wrapper { get; init; } = [];

    /// <summary>Gets the assembly of the program.</summary>
    /// <value>The default value is the one beside the running program.</value>
    public string Assembly { get; init; } = KvNodeProgram.Assembly;

    /// <summary>Gets what starts a node's process on this machine.</summary>
    public Func<ProcessStartInfo, Process> StartProcess { get; init; } = KvNodeProgram.Start;

    /// <summary>Gets how long each node may take until it is ready.</summary>
    public TimeSpan StartTimeout { get; init; } = NodeLaunch.DefaultStartTimeout;

    /// <summary>Gets the address at which the others reach a node, from the one at which it listens.</summary>
    public Func<Uri, Uri> Advertise { get; init; } = static address => address;

    /// <summary>Gets <c>http</c> or <c>https</c>.</summary>
    public string Scheme { get; init; } = "http";
}
