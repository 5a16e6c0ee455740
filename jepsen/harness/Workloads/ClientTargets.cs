using Harness.Drivers;
using Replication;

namespace Harness.Workloads;

/// <summary>The nodes that a client knows.</summary>
/// <param name="Nodes">Which.</param>
/// <param name="Driver">Knows their addresses.</param>
internal sealed record ClientTargets(IReadOnlyList<int> Nodes, IClusterDriver Driver)
{
    /// <summary>Gets the index in <see cref="Nodes"/> of the first choice for weak reads and watches.</summary>
    public int Nearest { get; init; }

    /// <summary>Gets whether the client must stay with these nodes, even if they are isolated.</summary>
    public bool IsPinned => Nodes.Count < Driver.Nodes.Count;

    /// <summary>Gets where they serve gRPC.</summary>
    public IReadOnlyList<Uri> Grpc => [.. Nodes.Select(Driver.AddressOf)];

    /// <summary>Gets where they serve HTTP.</summary>
    public IReadOnlyList<Uri> Http => [.. Nodes.Select(Driver.HttpAddressOf)];

    /// <summary>Makes a client of them, over gRPC; nothing is dialled yet.</summary>
    public ReplicationClient Connect(TimeSpan callTimeout, TimeSpan attemptTimeout) =>
        new(Options(callTimeout, attemptTimeout));

    public ReplicationClientOptions Options(TimeSpan callTimeout, TimeSpan attemptTimeout)
    {
        ReplicationClientOptions options = new()
        {
            CallTimeout = callTimeout, AttemptTimeout = attemptTimeout, AllowPlaintextBeyondLoopback = true,
            DiscoverMembers = !IsPinned,
        };
        foreach (Uri endpoint in Grpc.Skip(Nearest).Concat(Grpc.Take(Nearest)))
        {
            options.Endpoints.Add(endpoint);
        }

        return options;
    }
}
