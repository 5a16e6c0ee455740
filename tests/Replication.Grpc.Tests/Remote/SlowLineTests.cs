using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Api;

namespace Replication.Grpc.Tests.Remote;

/// <summary>Single attempts that outlast their timeout. The client's clock moves only when a test says so.</summary>
public sealed class SlowLineTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = Wait.Patience;

    // The node keeps these times on a real clock, so they are long.
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);
    private static readonly CallLimits Limits = new(Timeout) { MaxTime = TimeSpan.FromDays(1) };
    private static readonly ByteString Value = ByteString.CopyFrom(new byte[1 << 20]);
    private static readonly PutRequest Put =
        new() { Group = MemoryHost.Group, Key = ByteString.CopyFrom(1), Value = Value };

    private readonly FakeTimeProvider _time = new();
    private ServedNode _node = null!;

    private NodeChannelOptions Options => new() { Time = _time, StallTimeout = Timeout, ConnectTimeout = Patience };

    public async ValueTask InitializeAsync() => _node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Theory, InlineData(true, false), InlineData(false, false), InlineData(true, true)]
    public async Task An_upload_waits_on_only_if_its_own_connection_leads_to_a_node_that_serves(
        bool serves, bool reconnects)
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _node.Host.AfterWrite = release.Task.WaitAsync;
        using NodeChannel channel = Connect(_node.Channel.Address, Options with { IsNodeServing = () => serves });
        PutRequest request = new(Put) { Value = ByteString.CopyFrom(new byte[20_000]) };
        Task put = channel.UnaryAsync(KeyValueMethods.Put, request, Limits with { IsUpload = true });
        await Wait.UntilAsync(() => _node.Host.Executed == 1);

        _time.Advance(Timeout / 2);
        if (reconnects)
        {
            channel.Http.Reconnect();
        }

        await channel.UnaryAsync(KeyValueMethods.Get, Get(), Limits);
        _time.Advance(Timeout * 0.75);
        release.SetResult();

        var failure = (CallException?)await Record.ExceptionAsync(() => put.WaitAsync(Patience));
        Assert.Equal(serves && !reconnects ? null : AttemptFailure.Unknown, VerdictOf(failure));
    }

    [Fact]
    public async Task An_upload_asks_for_a_confirmation_of_each_part()
    {
        await using FreezableNode node = await FreezableNode.StartAsync(1);
        using NodeChannel channel = Connect(node.Address, Options);

        await channel.UnaryAsync(KeyValueMethods.Put, Put, Limits with { IsUpload = true });

        await Wait.UntilAsync(() => node.Checks == 8);
    }

    [Theory, InlineData(10, 0, 1), InlineData(1000, 0, 16), InlineData(10, 1000, 16)]
    public void Confirmations_are_rare_only_just_after_a_fast_upload(int tookMs, int agoMs, int confirmations)
    {
        ChannelTraffic traffic = new(Options);
        traffic.Uploaded(1 << 20, TimeSpan.FromMilliseconds(tookMs));
        _time.Advance(TimeSpan.FromMilliseconds(agoMs));

        Assert.Equal(confirmations, Enumerable.Range(0, 16).Count(_ => traffic.AddUploaded(128 << 10)));
    }

    [LinuxFact("Other systems may take the whole request into a socket's buffer.")]
    public async Task An_upload_that_is_cut_short_had_no_effect()
    {
        await using TcpRelay line = new(_node.Channel.Address.Port) { BytesPerSecond = 8192 };
        using NodeChannel channel = Connect(line.Address, Options);
        Task put = channel.UnaryAsync(KeyValueMethods.Put, Put, Limits with { IsUpload = true });
        await Wait.UntilAsync(() => line.ForwardedBytes > 4096);

        _time.Advance(Limits.MaxTime);
        CallException failure = await Assert.ThrowsAsync<CallException>(() => put.WaitAsync(Patience));
        line.BytesPerSecond = 0;

        Assert.Equal((AttemptFailure.Transient, true), (VerdictOf(failure), failure.WasUnderWay));
        Assert.False((await channel.UnaryAsync(KeyValueMethods.Get, Get(), new(Timeout))).Found);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task A_response_that_keeps_arriving_outlasts_the_timeout(bool isPipelined)
    {
        await _node.Channel.UnaryAsync(KeyValueMethods.Put, Put, new(Patience));
        (DateTimeOffset start, CallAttempt? unary) = (_time.GetUtcNow(), null);

        // Each part of the response takes half of the timeout.
        NodeChannelOptions options = Options with
        {
            StreamWindowBytes = 65_535,
            Responded = () => _time.Advance(isPipelined || unary?.Response is not null ? Timeout / 2 : default),
        };
        using NodeConnection node = new(Connect(_node.Channel.Address, options), Patience, _time);

        GetResponse response = isPipelined
            ? (await node.CallAsync(new() { Get = Get() }, Limits)).Get
            : await node.Channel.UnaryAsync<GetRequest, GetResponse>(Start, Get(), Limits);

        Assert.Equal(Put.Value, response.Value);
        Assert.True(_time.GetUtcNow() - start > Timeout);

        AsyncUnaryCall<GetResponse> Start(NodeChannel channel, GetRequest request, CallOptions call)
        {
            unary = CallAttempt.Current;
            return KeyValueMethods.Get.Stub(channel, request, call);
        }
    }

    [Fact]
    public async Task A_stream_reports_the_parts_of_a_large_message()
    {
        await _node.Channel.UnaryAsync(KeyValueMethods.Put, Put, new(Patience));
        using NodeChannel channel = Connect(_node.Channel.Address, Options with { StreamWindowBytes = 65_535 });
        int parts = 0;

        CallAttempt.Begin(isUnary: true, () => parts++);
        GetResponse response = await channel.KeyValue.GetAsync(Get());

        Assert.Equal((Put.Value, true), (response.Value, parts > 1));
    }

    [Fact]
    public async Task The_node_is_told_the_timeout_of_an_attempt_that_the_client_may_extend()
    {
        _node.Host.AfterWrite = token => Task.Delay(-1, token);
        using NodeChannel channel = Connect(_node.Channel.Address, Options);

        await Assert.ThrowsAsync<CallException>(() => channel
            .UnaryAsync(KeyValueMethods.Put, Put, Limits with { Timeout = TimeSpan.FromMilliseconds(50) })
            .WaitAsync(Patience));
    }

    [Theory]
    [InlineData(2.0, false, true, true)] // Its answer is behind bulk data.
    [InlineData(2.5, true, false, true)] // Earlier calls are still being answered.
    [InlineData(2.5, false, false, false)] // The node is silent.
    [InlineData(1.0, true, false, false)] // A later call has passed it.
    [InlineData(0.1, true, true, false)] // The stream is busy, but has no backlog.
    public void A_late_call_waits_on_only_in_a_backlog_that_moves(
        double newestAnswered, bool hasRecentAnswer, bool isLineBusy, bool waits) => Assert.Equal(
        waits,
        new LateCall(TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(newestAnswered), hasRecentAnswer, isLineBusy)
            .IsInBacklog);

    [LinuxFact("Other systems may take all calls into a socket's buffer.")]
    public async Task A_pipelined_write_that_times_out_in_the_client_was_never_sent()
    {
        await using TcpRelay line = new(_node.Channel.Address.Port);
        using NodeConnection node = new(Connect(line.Address, Options), Patience, _time);
        await node.CallAsync(new() { Get = Get() }, Limits);
        line.BytesPerSecond = 8192;
        PutRequest small = new(Put) { Value = ByteString.CopyFrom(new byte[16_000]) };
        Task[] puts = [.. new int[1000].Select(_ => node.CallAsync(new() { Put = small }, Limits))];

        _time.Advance(Limits.MaxTime);

        CallException last = await Assert.ThrowsAsync<CallException>(() => puts[^1].WaitAsync(Patience));
        Assert.Equal((AttemptFailure.Transient, true), (VerdictOf(last), last.WasUnderWay));
    }

    private static GetRequest Get() => new() { Group = Put.Group, Key = Put.Key };

    private static AttemptFailure? VerdictOf(CallException? failure) =>
        failure is null ? null : FailureVerdict.Of(failure, null).Failure;

    private static NodeChannel Connect(Uri address, NodeChannelOptions options) =>
        new(new("127.0.0.1", address.Port), options);
}
