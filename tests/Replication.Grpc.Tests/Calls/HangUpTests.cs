using System.Net;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Calls;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Wire;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Calls;

/// <summary>What a server logs of a handler that ends with an <see cref="IOException"/>.</summary>
public sealed class HangUpTests
{
    private const int HandlerFailed = 2002;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly Method<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> Listen =
        new("test.HangUp", "Listen", RawMarshaller.Instance, RawMarshaller.Instance);

    [Fact]
    public async Task A_caller_that_hangs_up_is_no_error_even_before_its_token_fires()
    {
        using RecordingLog log = new();
        TaskCompletionSource<Task> reading = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using GrpcListener server = await StartAsync(log, (requests, _, context) =>
        {
            // The server breaks the read and fires the token one after the other: here the token is late for certain.
            ((IHttpRequestLifetimeFeature)context.Stream.Request).RequestAborted = CancellationToken.None;
            Task read = requests.ReadAsync(CancellationToken.None).AsTask();
            reading.SetResult(read);
            return read;
        });
        using GrpcChannel channel = ChannelTo(server);

        using (await channel.OpenAsync(Listen, CancellationToken.None))
        {
            await reading.Task.WaitAsync(Patience);
        }

        await Assert.ThrowsAnyAsync<IOException>(() => reading.Task.Unwrap().WaitAsync(Patience));
        await server.StopAsync(Patience);
        Assert.Empty(log.Lines(HandlerFailed));
    }

    [Fact]
    public async Task A_failure_of_its_own_is_an_error()
    {
        using RecordingLog log = new();
        await using GrpcListener server = await StartAsync(log, (_, _, _) => throw new IOException("The disk."));
        using GrpcChannel channel = ChannelTo(server);

        using var call = await channel.OpenAsync(Listen, CancellationToken.None);

        Assert.False(await call.Responses.ReadAsync(CancellationToken.None));
        Assert.Equal(StatusCode.Unknown, Assert.Throws<RpcException>(call.ThrowUnlessOk).StatusCode);
        Assert.Single(log.Lines(HandlerFailed));
    }

    private static GrpcChannel ChannelTo(GrpcListener server) =>
        new(new DnsEndPoint("127.0.0.1", server.Address.Port), new GrpcChannelOptions());

    private static async Task<GrpcListener> StartAsync(
        RecordingLog log, StreamHandler<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> handler)
    {
        GrpcListener server = new(new IPEndPoint(IPAddress.Loopback, 0), new ServiceTable().Add(Listen, handler), null,
            log, TimeProvider.System, TimeSpan.FromSeconds(1));
        await server.StartAsync(CancellationToken.None);
        return server;
    }
}
