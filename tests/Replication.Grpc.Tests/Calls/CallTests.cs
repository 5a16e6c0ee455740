using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Security;
using Replication.Grpc.Tests.Api;

namespace Replication.Grpc.Tests.Calls;

/// <summary>What the client concludes from a failed call, and what the server logs.</summary>
[Trait("Size", "Large")]
public class CallTests
{
    private const int HandlerFailed = 2002;
    private static readonly PutRequest Put = new() { Group = MemoryHost.Group, Key = ByteString.CopyFrom(1) };
    private readonly TaskCompletionSource _cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task A_bug_in_a_handler_is_logged_but_not_shown_to_the_client()
    {
        await using ServedNode node = await StartHangingAsync();
        node.Host.OnWrite = () => throw new IOException("a bug");
        CallException e = await FailureOfAsync(node.Channel.UnaryAsync(KeyValueMethods.Put, Put, default));
        Assert.Equal("Unknown: The handler failed. See the node's log.", e.Message);
        await node.Log.LineAsync(HandlerFailed, "/replication.v1.KeyValue/Put");
    }

    [Fact]
    public async Task An_oversized_response_does_not_make_an_executed_write_look_refused()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        Operation put = new() { Kind = Operation.Types.Kind.Put, Key = Put.Key };
        put.Value = ByteString.CopyFrom(new byte[1 << 20]);
        Operation get = new() { Kind = Operation.Types.Kind.Get, Key = Put.Key };
        BatchRequest batch = new() { Group = Put.Group, Operations = { put, get, get, get, get } };

        CallException e = await FailureOfAsync(node.Channel.UnaryAsync(KeyValueMethods.Batch, batch, default));

        Assert.Equal((StatusCode.ResourceExhausted, 1), (e.StatusCode, node.Host.Executed));
        Assert.Equal(AttemptFailure.Unknown, FailureVerdict.Of(e, null).Failure);
    }

    [Fact]
    public async Task A_timeout_leaves_a_sent_write_in_doubt_and_cancels_its_handler()
    {
        await using ServedNode node = await StartHangingAsync();
        FakeTimeProvider time = new();
        using NodeChannel channel = new(new("127.0.0.1", node.Channel.Address.Port), new() { Time = time });
        Task call = channel.UnaryAsync(KeyValueMethods.Put, Put, new(TimeSpan.FromHours(1)));
        await UntilExecutedAsync(node, 1);
        time.Advance(TimeSpan.FromHours(1));

        CallException e = await FailureOfAsync(call);

        Assert.Equal((StatusCode.DeadlineExceeded, false, false), (e.StatusCode, e.WasNeverSent, e.IsFromServer));
        await _cancelled.Task.WaitAsync(Wait.Patience);
    }

    [Fact]
    public async Task A_deadline_that_passes_before_a_connection_stands_leaves_no_doubt()
    {
        using TcpListener silent = new(IPAddress.Loopback, 0);
        silent.Start();
        FakeTimeProvider time = new();
        using NodeChannel channel = new(
            new DnsEndPoint("127.0.0.1", ((IPEndPoint)silent.LocalEndpoint).Port),
            new NodeChannelOptions
            {
                Tls = (stream, token) => HandshakeStream.AuthenticateAsync(
                    stream, new SslClientAuthenticationOptions { TargetHost = "nobody" }, token),
                ConnectTimeout = TimeSpan.FromMinutes(5),
                Time = time,
            });
        Task call =
            channel.UnaryAsync(KeyValueMethods.Put, Put, new CallLimits(TimeSpan.FromSeconds(5)));
        using TcpClient waiting = await silent.AcceptTcpClientAsync();
        time.Advance(TimeSpan.FromSeconds(6));
        CallException e = await Assert.ThrowsAsync<CallException>(() => call);
        Assert.Equal(StatusCode.DeadlineExceeded, e.StatusCode);
        Assert.True(e.WasNeverSent);
    }

    [Fact]
    public async Task No_server_is_unavailable_and_surely_never_sent()
    {
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", FreePorts.Take(1)[0]), new NodeChannelOptions());
        CallException e = await Assert.ThrowsAsync<CallException>(
            () => channel.UnaryAsync(KeyValueMethods.Put, Put, default));
        Assert.Equal(StatusCode.Unavailable, e.StatusCode);
        Assert.True(e.WasNeverSent);
    }

    [Fact]
    public async Task A_server_that_stops_leaves_the_256_writes_of_a_connection_in_doubt()
    {
        await using ServedNode node = await StartHangingAsync();
        Task[] calls =
            [.. Enumerable.Range(0, 256).Select(_ => node.Channel.UnaryAsync(KeyValueMethods.Put, Put, default))];
        await UntilExecutedAsync(node, 256);

        await node.Transport.DisposeAsync();

        Assert.All(
            await Task.WhenAll(calls.Select(FailureOfAsync)),
            e => Assert.Equal(AttemptFailure.Unknown, FailureVerdict.Of(e, null).Failure));
        Assert.Empty(node.Log.Lines(HandlerFailed));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_that_hangs_up_cancels_its_work_and_causes_no_error(bool isPipelined)
    {
        await using ServedNode node = await StartHangingAsync();
        using CancellationTokenSource giveUp = new();
        using (NodeConnection connection = new(node.Channel, Wait.Patience, TimeProvider.System))
        {
            Task call = isPipelined
                ? connection.CallAsync(new PipelinedCall { Put = Put }, new(TimeSpan.FromHours(1), giveUp.Token))
                : node.Channel.UnaryAsync(KeyValueMethods.Put, Put, new(null, giveUp.Token));
            await UntilExecutedAsync(node, 1);
            await giveUp.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        }

        await _cancelled.Task.WaitAsync(Wait.Patience);
        await node.Transport.DisposeAsync();
        Assert.Empty(node.Log.Lines(HandlerFailed));
    }

    private static Task<CallException> FailureOfAsync(Task call) =>
        Assert.ThrowsAsync<CallException>(() => call.WaitAsync(Wait.Patience));

    private static Task UntilExecutedAsync(ServedNode node, int writes) =>
        Wait.UntilAsync(() => node.Host.Executed == writes);

    private Task<ServedNode> StartHangingAsync()
    {
        ServedNode node = new(1, TestCluster.OnLoopback(1));
        node.Host.AfterWrite = async token =>
        {
            await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _cancelled.TrySetResult();
            token.ThrowIfCancellationRequested();
        };
        return node.StartAsync();
    }
}
