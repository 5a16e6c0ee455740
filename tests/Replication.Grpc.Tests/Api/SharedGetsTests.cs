using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Api;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;
using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Gets of a stream that arrive together.</summary>
public sealed class SharedGetsTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly MemoryHost _host = new(1, leader: 1);
    private readonly ConcurrentQueue<int> _shared = new();

    public SharedGetsTests() => _host.BeforeMultiGet = (keys, _) =>
    {
        _shared.Enqueue(keys);
        return Task.CompletedTask;
    };

    [Fact]
    public async Task They_share_reads_of_up_to_64_and_each_has_its_own_answer()
    {
        string[] keys = [.. Enumerable.Range(0, 100).Select(number => $"key{number}")];

        PipelinedAnswer[] answers = await AnswersAsync([.. keys[1..].Select(Put), .. keys.Select(key => Get(key))]);

        Assert.Equal([64, 36], _shared);
        Assert.Equal(["", .. keys[1..]], answers[^100..].Select(answer => answer.Get.Value.ToStringUtf8()));
        Assert.Equal(keys.Select(key => key != "key0"), answers[^100..].Select(answer => answer.Get.Found));
    }

    [Fact]
    public async Task None_gets_the_level_the_group_or_the_time_of_another()
    {
        PipelinedAnswer[] answers = await AnswersAsync(
        [
            Get("a", ReadLevel.ConsistentPrefix), Get("a"), Get("a", group: "nope"), Get("a"),
            Get("a", timeoutMs: 60_000), Put("a"), Get("a", timeoutMs: 60_000),
        ]);

        Assert.Empty(_shared);
        Assert.Equal(
            [ReadLevel.ConsistentPrefix, ReadLevel.Linearizable], answers[..2].Select(a => a.Get.Header.Level));
        Assert.Equal(RejectReason.UnknownGroup, answers[2].Failure.Error.Reason);
    }

    [Fact]
    public async Task A_bad_key_fails_its_own_call_alone()
    {
        PipelinedAnswer[] answers = await AnswersAsync([Get("a"), Get(""), Get("b")]);

        Assert.Equal([3], _shared);
        Assert.Equal([null, RejectReason.InvalidArgument, null], answers.Select(a => a.Failure?.Error.Reason));
    }

    [Fact]
    public async Task A_damaged_value_fails_no_call_for_another()
    {
        // The shared read meets it first, then one of the calls alone.
        int reads = 0;
        _host.OnRead = () => ++reads is 1 or 3 ? new StorageCorruptedException("values", 0, "it is damaged.") : null;

        PipelinedAnswer[] answers = await AnswersAsync([Get("a"), Get("b")]);

        Assert.Equal([2], _shared);
        Assert.Equal([null, RejectReason.NodeFailed], answers.Select(a => a.Failure?.Error.Reason));
    }

    [Theory]
    [InlineData("no quorum", (int)StatusCode.Unavailable)]
    [InlineData("no time", (int)StatusCode.DeadlineExceeded)]
    [InlineData("a bug", (int)StatusCode.Unknown)]
    public async Task What_fails_the_read_fails_each_call(string cause, int code)
    {
        _host.BeforeMultiGet = (_, token) => cause switch
        {
            "no quorum" => throw new QuorumUnavailableException(cause, Replication.RejectReason.NoQuorum, default),
            "no time" => Task.Delay(Timeout.Infinite, token),
            _ => throw new InvalidOperationException(cause),
        };

        PipelinedAnswer[] answers = await AnswersAsync([Get("a", timeoutMs: 1), Get("b", timeoutMs: 1)]);

        Assert.Equal([code, code], answers.Select(answer => answer.Failure.Code));
    }

    private static PipelinedCall Get(
        string key, ReadLevel level = default, string group = MemoryHost.Group, uint timeoutMs = 0) => new()
        {
            TimeoutMs = timeoutMs,
            Get = new GetRequest { Group = group, Key = ByteString.CopyFromUtf8(key), Level = level },
        };

    private static PipelinedCall Put(string key) => new()
    {
        Put = new PutRequest
        {
            Group = MemoryHost.Group, Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(key),
        },
    };

    // One read of the stream finds all calls; the answers are in their order.
    private async Task<PipelinedAnswer[]> AnswersAsync(PipelinedCall[] calls)
    {
        foreach ((int index, PipelinedCall call) in calls.Index())
        {
            call.Id = (ulong)index + 1;
        }

        InMemoryPipeline pipeline = new();
        await pipeline.Calls.WriteAsync(calls);
        pipeline.Calls.Complete();
        await pipeline.ServeAsync(_host).WaitAsync(Patience);
        List<PipelinedAnswer> answers = await pipeline.Answers.ReadAllAsync().ToListAsync();
        Assert.Equal(Enumerable.Range(1, calls.Length), answers.Select(answer => (int)answer.Id).Order());
        return [.. answers.OrderBy(answer => answer.Id)];
    }
}
