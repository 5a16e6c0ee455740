using System.Buffers;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Calls;

public sealed class ServerMemoryTests
{
    [Fact]
    public async Task The_blocks_of_many_calls_under_way_are_all_used_again()
    {
        ConnectionContext? served = null;
        await using EchoServer server = await new EchoServer(filter: (connection, next, _) => next(served = connection))
            .StartAsync();
        await server.Channel.UnaryAsync(EchoServer.Unary, new byte[1], default);
        MemoryPool<byte> memory = served!.Features.GetRequiredFeature<IMemoryPoolFeature>().MemoryPool;
        const int Blocks = 4_000;

        RentAndReturn();
        long before = GC.GetAllocatedBytesForCurrentThread();
        RentAndReturn();

        Assert.IsNotType<ReceiveBuffers>(memory);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Blocks * 1024);

        void RentAndReturn() =>
            Enumerable.Range(0, Blocks).Select(_ => memory.Rent(4096)).ToList().ForEach(block => block.Dispose());
    }
}
