using Replication.Grpc.Doctor;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class ConnectionFindingTests : DoctorTest
{
    [Fact]
    public async Task A_follower_that_cannot_connect_to_the_other_is_reported_with_the_reason()
    {
        Define = TestCluster.PreferFirstNode;
        Configure = (node, options) => options.PeerAddresses[new(3)] = Members[node == 2 ? 0 : 2].Address;
        await StartAsync();

        Diagnosis diagnosis = await Client.ExpectAsync(
            [BrokenConnection, NoFaultTolerance],
            d => d.Findings.Count == 2 && d.Has(BrokenConnection, Severity.Warning, 2, 3));

        Assert.StartsWith(
            "Node 3 is running, but node 2 cannot connect to it: node 3 was dialled, but node 1 answered",
            diagnosis.Only(BrokenConnection).Evidence, StringComparison.Ordinal);
        Assert.Equal(
            "Writes stop if node 1 fails. Working voters: 3 of 3; nodes 2 and 3 are not connected.",
            diagnosis.Only(NoFaultTolerance).Evidence);
    }
}
