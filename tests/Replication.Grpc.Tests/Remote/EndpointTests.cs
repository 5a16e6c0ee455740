using Google.Protobuf;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

public sealed class EndpointTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_connection_keeps_its_turn_for_one_write_of_the_stream_and_for_no_call_that_goes_alone()
    {
        await using GrpcListener node =
            await ScriptedNode.StartAsync((_, _, call) => Task.Delay(Timeout.Infinite, call.WorkToken()));
        using Endpoint endpoint = new(new Uri($"http://127.0.0.1:{node.Address.Port}"),
            new ReplicationClientOptions { ConnectionsPerNode = 2, ConnectTimeout = Patience }, TimeProvider.System,
            new ClientTls(new(), TimeProvider.System, NullLogger.Instance), HostResolver.Default);
        NodeConnection stalled = endpoint.NextConnection(isPipelined: true);

        // The node reads nothing, and has no room for this: what follows it waits for the next write.
        Call(stalled, 32 << 20);
        using CancellationTokenSource patience = new(Patience);
        for (int pause = 1; !stalled.HasRoomInNextWrite; pause *= 2)
        {
            await Task.Delay(pause, patience.Token);
            Call(stalled, 1);
        }

        Assert.Same(stalled, endpoint.NextConnection(isPipelined: true));
        Assert.NotSame(stalled, endpoint.NextConnection(isPipelined: false));
        Assert.Same(stalled, endpoint.NextConnection(isPipelined: true));
        for (int i = 0; i < 127; i++)
        {
            Call(stalled, 1);
        }

        Assert.NotSame(stalled, endpoint.NextConnection(isPipelined: true));
    }

    private static void Call(NodeConnection connection, int bytes) => _ = connection.CallAsync(
        new PipelinedCall { Put = new PutRequest { Value = UnsafeByteOperations.UnsafeWrap(new byte[bytes]) } },
        new CallLimits(Patience));
}
