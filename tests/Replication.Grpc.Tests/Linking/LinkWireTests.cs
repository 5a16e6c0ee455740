using Grpc.Core;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Linking;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Remote;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Linking;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

[Trait("Size", "Large")]
public sealed class LinkWireTests : SingleNodeTest
{
    [Fact]
    public void Fragments_join_to_their_messages_and_wrong_lengths_are_refused()
    {
        const int Full = LinkFragments.FragmentBytes;
        (Random random, LinkFragments fragments) = (new(1), new());
        int[] sizes = [0, 1, Full, Full + 1, 5 << 20, .. Enumerable.Range(0, 50).Select(_ => random.Next(4 * Full))];
        foreach (byte[] sent in sizes.Select(size => new byte[size]))
        {
            random.NextBytes(sent);
            ReadOnlyMemory<byte> joined = default;
            Assert.Equal(1, LinkFragments.Split(sent).Count(part => fragments.TryJoin(part, out joined)));
            Assert.True(joined.Span.SequenceEqual(sent));
        }

        Assert.Throws<LinkException>(() => fragments.TryJoin(new() { Remaining = uint.MaxValue }, out _));
        Assert.False(fragments.TryJoin(new() { Remaining = 5 }, out _));
        Assert.Throws<LinkException>(() => fragments.TryJoin(new() { Remaining = 4 }, out _));
    }

    [Fact]
    public async Task A_silent_stream_is_stalled_even_if_its_connection_works()
    {
        using StreamConnection connection = new(new(Channel.Address.Host, Channel.Address.Port), new());

        Assert.False(await connection.WaitAsync(new TaskCompletionSource().Task, "kv", TimeSpan.FromSeconds(3))
            .WaitAsync(Wait.Patience));
    }

    // Otherwise the server pings, and closes the connection when the ping is stuck behind its own data.
    [Fact]
    public async Task A_connection_that_only_waits_for_a_stream_still_sends()
    {
        await using TcpRelay relay = new(Channel.Address.Port);
        using StreamConnection connection = new(new(relay.Address.Host, relay.Address.Port), new());
        Task traffic = Wait.UntilAsync(() => relay.ForwardedBytes > 0);

        await connection.WaitAsync(traffic, "kv", Wait.Patience);

        Assert.True(traffic.IsCompletedSuccessfully);
    }

    [Fact]
    public void Plaintext_beyond_loopback_needs_the_option()
    {
        // Finding a route neither resolves nor dials the address.
        ClusterAddress far = new([new("http://node.invalid:7001")]);
        using LinkRoutes strict = new(new(), null!, TimeProvider.System, new RecordingLog());
        using LinkRoutes open =
            new(new() { AllowPlaintextBeyondLoopback = true }, null!, TimeProvider.System, new RecordingLog());

        Assert.Matches("AllowPlaintext", Assert.Throws<LinkException>(() => strict.To(far, "kv")).Message);
        Assert.Same(open.To(far, "kv"), open.To(far, "kv"));
    }

    [Fact]
    public async Task A_source_without_the_service_is_reported_as_incompatible()
    {
        await using GrpcListener other = await ScriptedNode.StartAsync((_, _, _) => Task.CompletedTask);

        LinkException refusal = await Assert.ThrowsAsync<LinkException>(
            () => Client.Links("kv").CreateAsync(new("dr", new([other.Address]))));

        Assert.Equal(LinkError.Incompatible, refusal.Error);
    }

    [Fact]
    public async Task A_standby_is_ready_and_tells_plain_clients_where_the_primary_is()
    {
        ClusterMember[] members = TestCluster.OnLoopback(1);
        await using TestCluster source = new(members) { Id = Guid.NewGuid() };
        await source.StartNodesAsync(1);
        await Site.RetryAsync(() => Client.Links("kv").CreateAsync(new("dr", new([members[0].Address]))));

        CallException failure = await Assert.ThrowsAsync<CallException>(() => Channel.UnaryAsync(
            KeyValueMethods.Put, new() { Group = "kv", Key = ApiConversions.Wrap(new byte[1]) }, default));

        ReplicationError error = ErrorDetails.Find(failure)!;
        Assert.Equal(
            (StatusCode.FailedPrecondition, WriteOutcome.Rejected, RejectReason.NotPrimary, members[0].Address),
            (failure.StatusCode, error.Outcome, error.Reason, new Uri(error.PrimaryEndpoints.Single())));
        await Wait.UntilAsync(new Grpc.Remote.NodeProbe(Channel, Wait.Patience).IsReadyAsync);
    }
}
