using System.Net;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Calls;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Wire;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Calls;

/// <summary>What a server logs of a handler that throws: only what its caller's going away doesn't explain.</summary>
public sealed class HangUpTests
{
    private const int HandlerFailed = 2002;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly Method<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> Listen =
        new("test.HangUp", "Listen", RawMarshaller.Instance, RawMarshaller.Instance);

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public async Task A_read_that_a_caller_breaks_is_no_error_but_a_bug_behind_it_is(bool hasBug, int errors)
    {
        using RecordingLog log = new();
        TaskCompletionSource<Task> reading = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using GrpcListener server = await StartAsync(log, async (requests, _, context) =>
        {
            MakeTokenLate(context);
            Task read = requests.ReadAsync(CancellationToken.None).AsTask();
            reading.SetResult(read);
            try
            {
                await read;
            }
            catch (IOException) when (hasBug)
            {
                throw new InvalidOperationException("A bug.");
            }
        });
        using GrpcChannel channel = ChannelTo(server);

        using (await channel.OpenAsync(Listen, CancellationToken.None))
        {
            await reading.Task.WaitAsync(Patience);
        }

        await Assert.ThrowsAnyAsync<IOException>(() => reading.Task.Unwrap().WaitAsync(Patience));
        await server.StopAsync(Patience);
        Assert.Equal(errors, log.Lines(HandlerFailed).Count());
    }

    [Fact]
    public async Task Short_work_that_the_end_of_its_connection_cancels_is_no_error()
    {
        using RecordingLog log = new();
        TaskCompletionSource<ServerCallContext> working = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ServiceTable methods = new ServiceTable().Add(Listen, async (request, context) =>
        {
            MakeTokenLate(context);
            working.SetResult(context);
            await Task.Delay(Timeout.Infinite, context.ShortWorkToken);
            return request;
        });
        await using GrpcListener server = await StartAsync(log, methods);
        GatheredOutput connection;
        using (GrpcChannel channel = ChannelTo(server))
        {
            using CancellationTokenSource giveUp = new();
            Task call = channel.UnaryAsync(Listen, new byte[1], new CallOptions(null, null, giveUp.Token));
            connection = (await working.Task.WaitAsync(Patience)).Stream.Connection;
            await giveUp.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        }

        // A server that stops would explain the cancellation too.
        Assert.True(SpinWait.SpinUntil(() => connection.Calls == 0, Patience));
        Assert.Empty(log.Lines(HandlerFailed));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failure_of_its_own_is_an_error(bool leavesReadOpen)
    {
        using RecordingLog log = new();
        await using GrpcListener server = await StartAsync(log, (requests, responses, context) =>
        {
            _ = leavesReadOpen ? requests.ReadAsync(CancellationToken.None).AsTask() : null;
            throw new IOException("The disk.");
        });
        using GrpcChannel channel = ChannelTo(server);

        using var call = await channel.OpenAsync(Listen, CancellationToken.None);

        Assert.False(await call.Responses.ReadAsync(CancellationToken.None));
        Assert.Equal(StatusCode.Unknown, Assert.Throws<RpcException>(call.ThrowUnlessOk).StatusCode);
        Assert.Single(log.Lines(HandlerFailed));
    }

    // The server breaks the read, ends the connection and fires the call's token one after the other.
    private static void MakeTokenLate(ServerCallContext context) =>
        ((IHttpRequestLifetimeFeature)context.Stream.Request).RequestAborted = CancellationToken.None;

    private static GrpcChannel ChannelTo(GrpcListener server) =>
        new(new DnsEndPoint("127.0.0.1", server.Address.Port), new GrpcChannelOptions());

    private static Task<GrpcListener> StartAsync(
        RecordingLog log, StreamHandler<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> handler) =>
        StartAsync(log, new ServiceTable().Add(Listen, handler));

    private static async Task<GrpcListener> StartAsync(RecordingLog log, ServiceTable methods)
    {
        GrpcListener server = new(
            new IPEndPoint(IPAddress.Loopback, 0), methods, null, log, TimeProvider.System, TimeSpan.FromSeconds(1));
        await server.StartAsync(CancellationToken.None);
        return server;
    }
}
