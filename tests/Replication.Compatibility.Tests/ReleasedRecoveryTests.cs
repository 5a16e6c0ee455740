using System.Net;
using System.Text;
using Replication.Compatibility.Tests.Support;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Opens the survivors of a cluster that lost nodes 3 and 4, as a release's recovery left them.</summary>
[Trait("Size", "Large")]
public sealed class ReleasedRecoveryTests
{
    public static TheoryData<string> Fixtures => ReleasedFixture.Recoveries;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task A_finished_recovery_keeps_its_content_and_epochs(string name)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = fixture.Nodes("finished");
        await nodes.StartAsync(1, 2);

        Assert.Equal(fixture.Manifest.Rounds[^1].Identities, (await FixtureContent.ReadAsync(nodes[2])).Identities);
        await AssertRecoveredAsync(nodes, fixture.Manifest.Rounds[^1]);
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public Task A_recovery_that_was_killed_before_its_plan_can_be_repeated(string name) => RepeatAsync(name, "fenced");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public Task A_recovery_that_was_killed_after_its_plan_can_be_repeated(string name) => RepeatAsync(name, "planned");

    private static async Task RepeatAsync(string name, string stage)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = fixture.Nodes(stage);
        await nodes.StartAsync(1, 2);

        // Only the directories say which nodes are lost.
        await RecoverAsync(nodes.Member(2).Address);

        await AssertRecoveredAsync(nodes, fixture.Manifest.Rounds[0]);
    }

    // The client has no public method for this call, so this sends a RecoverRequest with only accept_data_loss.
    private static async Task RecoverAsync(Uri node)
    {
        byte[] consent = Encoding.ASCII.GetBytes($"{FixtureNodes.ClusterId}");
        using ByteArrayContent frame =
            new([0, 0, 0, 0, (byte)(consent.Length + 2), 0x12, (byte)consent.Length, .. consent]);
        frame.Headers.ContentType = new("application/grpc");
        using HttpClient client = new(new SocketsHttpHandler { UseProxy = false })
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Timeout = FixtureNodes.Patience,
        };
        using var response = await client.PostAsync(new Uri(node, "replication.v1.ClusterRecovery/Recover"), frame);
        Assert.Matches("(?i)grpc-status: 0", $"{response.TrailingHeaders}{response.Headers}");
    }

    private static async Task AssertRecoveredAsync(FixtureNodes nodes, FixtureContent expected)
    {
        await NewestLevel.WaitAsync(nodes.Hosts);
        foreach (ReplicaHost host in nodes.Hosts)
        {
            FixtureContent actual = await FixtureContent.ReadAsync(host);
            Assert.Equal(expected.Values, actual.Values);
            Assert.Equal(expected.Metadata, actual.Metadata);
            Assert.Equal([1, 2], (await host.Cluster.ListNodesAsync()).Select(node => node.Id.Value));
        }

        await NextRound.AssertContinuesAsync(nodes[1], lastRound: 1);
    }
}
