using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Testing.Conformance;

namespace Replication.Grpc.Tests.Peers;

/// <summary>The transport over gRPC keeps to what every transport promises.</summary>
public sealed class TransportSuiteTests
{
    private static readonly TransportSuite Suite = new(Network);

    public static TheoryData<string> Cases => [.. Suite.Cases.Select(each => each.Name)];

    [Theory]
    [MemberData(nameof(Cases))]
    public Task The_transport_over_grpc_keeps_to(string promise) => Suite.RunAsync(promise);

    // A node that comes back is the same one: it has the same directory.
    private static TransportNetwork Network(int count)
    {
        ClusterMember[] members = TestCluster.OnLoopback(count);
        Dictionary<NodeId, MemoryJudge> judges =
            members.ToDictionary(member => member.NodeId, member => new MemoryJudge(member.NodeId.Value));
        return new TransportNetwork(
            members, (node, known) => new TestNode(node.Value, known, judge: judges[node]).Transport);
    }
}
