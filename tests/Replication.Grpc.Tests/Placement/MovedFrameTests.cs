using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Forwarding;
using Replication.Invoking.Routing;

namespace Replication.Grpc.Tests.Placement;

public sealed class MovedFrameTests
{
    [Fact]
    public async Task Puts_execute_once_when_the_replica_leaves_before_their_frame_is_answered()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(2);
        await cluster.CreateAsync("a", replicas: 1);
        (int from, int to) = (cluster.NodesOf("a")[0], cluster.NodeWithout("a"));
        IPipelineApi api = PipelineOf(cluster, from);
        PipelinedCall[] early = [Put("a"), Put("b")], late = [Put("c"), Put("d")];
        (FrameTarget executed, FrameTarget stranded) = (Open(api, early), Open(api, late));
        await executed.Puts.CommitAsync(default);

        await cluster.DrainAsync(from);
        IKeyValueStore store = cluster[from].OpenStore("a");
        await PlacedGroups.RetryAsync(async () => await store.GetAsync("a"));
        await stranded.Puts.CommitAsync(default);

        Assert.Null(api.OpenFrame("a", count: 2, bytes: 64));
        await CheckAsync(executed, early, from);
        await CheckAsync(stranded, late, to);

        async Task CheckAsync(FrameTarget frame, PipelinedCall[] calls, int node)
        {
            foreach ((int index, PipelinedCall call) in calls.Index())
            {
                PipelinedAnswer answer = await frame.AnswerAsync(call, frame.Puts.TakeOutcome(index), default);
                KeyValueReadResult row = await store.GetAsync(call.Put.Key.Memory);
                Assert.Equal((node, row.ModRevision), (answer.Write.Header.NodeId, answer.Write.Header.Revision));
                Assert.Equal(1, row.ChangeCount);
            }
        }
    }

    [Fact]
    public async Task Pipelined_puts_keep_their_revisions_while_the_replica_moves()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(2);
        await cluster.CreateAsync("a", replicas: 1);
        int from = cluster.NodesOf("a")[0];
        RemoteKeyValueStore store =
            cluster.Connect(options => options.DiscoverMembers = false, from).KeyValueStore("a");
        await Wait.UntilAsync(() => !cluster[from].KeyValueStore("a").WriteBasis.IsNone);
        long highest = (await store.PutAsync(new byte[1], new byte[1])).Revision;
        HashSet<long> revisions = [];

        Task moved = cluster.DrainAsync(from);
        for (bool isLast = false; !isLast; await Task.Delay(2))
        {
            isLast = moved.IsCompleted;
            KeyValueWriteResult[] results = await Task.WhenAll(
                Enumerable.Range(0, 32).Select(key => store.TryPutAsync(new[] { (byte)key }, new byte[1]).AsTask()));

            // A put that executed twice, or despite its rejection, would take a revision too many.
            highest += results.Count(put => put.Outcome != Replication.WriteOutcome.Rejected);
            foreach (KeyValueWriteResult put in results.Where(put => put.Outcome == Replication.WriteOutcome.Committed))
            {
                Assert.InRange(put.Revision, 1, highest);
                Assert.True(revisions.Add(put.Revision));
            }
        }

        await moved;
        Assert.NotEmpty(revisions);
    }

    private static PipelinedCall Put(string key) =>
        new() { Put = new() { Group = "a", Key = ByteString.CopyFromUtf8(key) } };

    private static FrameTarget Open(IPipelineApi api, PipelinedCall[] calls)
    {
        FrameTarget frame = api.OpenFrame("a", calls.Length, bytes: 64)!;
        Array.ForEach(calls, call => frame.Puts.Add(call.Put.Key.Memory, default, default));
        return frame;
    }

    private static IPipelineApi PipelineOf(TestCluster cluster, int node)
    {
        (GrpcTransport transport, TimeProvider time) = (cluster.Transports[node], TimeProvider.System);
        var peers = (PeerGroups)((IRoutingTransport)transport).Peers!;
        ApiErrors errors = new(peers.Self, new());
        KeyValueApi api = new(peers.Self, new(), errors)
        {
            Host = new ServedReplicaHost(cluster[node], time, NullLogger.Instance),
        };
        Method<PutRequest, WriteResponse> put = new(
            MethodType.Unary, KeyValue.Descriptor.FullName, "Put",
            new(request => request.ToByteArray(), PutRequest.Parser.ParseFrom),
            new(response => response.ToByteArray(), WriteResponse.Parser.ParseFrom));
        CallForwarder forwarder = new(peers, gate: null, errors, transport.Resources.Memory, time);
        forwarder.Methods.Add(put.FullName, put);
        return forwarder.Route(api, new(new DefaultHttpContext(), null));
    }
}
