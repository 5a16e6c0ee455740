using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Telemetry;

namespace Replication.Grpc.Tests.Authorization;

using RequestId = Replication.Grpc.Api.V1.RequestId;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Puts that arrive in one stream message.</summary>
[Trait("Size", "Large")]
public sealed class FramedPutTests : GuardedNodeTest
{
    [Fact]
    public async Task Each_put_has_its_own_checks_audit_and_revision()
    {
        Assert.True(await ReloadAsync(
            Policy + "  - {principals: [app], stores: [kv], prefixes: ['app/x'], allow: [write], audit: true}"));
        PipelinedCall invalid = Put("app/b");
        invalid.Put.Request = new() { SessionId = 1, Sequence = -1 };

        PipelinedAnswer[] answers = await SendAsync(
            "app", Put("app/a"), Put("secret"), invalid, Put("app/x"),
            Put("app/a", "framed"), Put("app/b", "framed"));

        const StatusCode Denied = StatusCode.PermissionDenied;
        Assert.Equal(
            [StatusCode.OK, Denied, StatusCode.InvalidArgument, StatusCode.OK, Denied, Denied],
            answers.Select(answer => (StatusCode)(answer.Failure?.Code ?? 0)));
        Assert.Equal(await RevisionOfAsync("app/a"), answers[0].Write.Header.Revision);
        Assert.Equal(
            await RevisionOfAsync("app/x"),
            SessionToken.Parse(answers[3].Write.Header.SessionToken).Positions[0].Revision);
        await AuditedAsync(entry => entry is { Operation: "Write", Target: "key 'app/x'" });
        await AuditedAsync(entry => entry is { Operation: "Write", Target: "key 'secret'" });
    }

    [Fact]
    public async Task Writes_keep_their_order_and_their_store_and_each_is_measured()
    {
        await Cluster[1].KeyValueStore("framed").PutAsync("ready", "");
        using Measurements measured = new(MemoryJudge.Cluster);
        PipelinedCall delete = new() { Delete = new() { Group = "kv", Key = ByteString.CopyFromUtf8("a") } };

        PipelinedAnswer[] answers =
            await SendAsync("root", Put("a"), Put("c", "framed"), Put("b"), Put("d", "framed"), Put(""), delete);

        Assert.Equal((int)StatusCode.InvalidArgument, answers[4].Failure.Code);
        Assert.Null(await Local.GetStringAsync("a"));
        Assert.Equal("b", await Local.GetStringAsync("b"));
        Assert.Equal("d", await Cluster[1].KeyValueStore("framed").GetStringAsync("d"));
        Assert.Contains("framed write quorum ok: 2", measured.Counts(MetricNames.RequestDuration));
    }

    [Fact]
    public async Task A_resent_put_gets_its_first_result_and_only_for_its_principal()
    {
        await Wait.UntilAsync(() => !Local.WriteBasis.IsNone);
        PipelinedCall[] puts = [Put("app/a"), Put("app/b"), Put("app/c")];
        foreach ((int index, PipelinedCall call) in puts.Index())
        {
            call.Put.Request = new() { SessionId = RequestId.StampSession, Writer = 7, Sequence = index };
            (call.Put.Request.BasisHistory, call.Put.Request.BasisPosition) = Local.WriteBasis;
        }

        long first = (await SendAsync("app", puts[..2]))[0].Write.Header.Revision;
        Array.ForEach(puts, call => call.Put.Request.Resent = true);

        Assert.Equal(
            [first, first + 1, first + 2], (await SendAsync("app", puts)).Select(each => each.Write.Header.Revision));
        Assert.All(
            await SendAsync("root", puts),
            answer => Assert.Equal(WriteOutcome.Indeterminate, answer.Failure.Error.Outcome));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_a_client_that_asks_gets_a_run_for_each_entry(bool acceptsRuns)
    {
        await Wait.UntilAsync(() => !Local.WriteBasis.IsNone);
        PipelinedCall[] puts = [Put("a"), Put("b"), Put("c"), Put("a"), Put("d")];
        Array.ForEach(puts, put => put.OmitSessionToken = true);

        PipelinedAnswer[] answers = await SendAsync("root", acceptsRuns, puts);

        Assert.Equal(
            acceptsRuns ? "1+2,3 4+5" : "1+ 2+ 3+ 4+ 5+",
            string.Join(' ', answers.Select(each => $"{each.Id}+{string.Join(',', each.Run?.LaterIds ?? [])}")));
    }

    [Fact]
    public async Task The_client_gives_each_put_its_own_revision()
    {
        RemoteKeyValueStore store = As("app").KeyValueStore("kv");

        // The first round waits for the connection, and so takes another path through the client.
        for (int round = 0; round < 2; round++)
        {
            KeyValueWriteResult[] results = await Task.WhenAll(Enumerable.Range(0, 300).Select(
                key => store.TryPutAsync(ByteString.CopyFromUtf8($"app/{key}").Memory, new byte[1]).AsTask()));

            foreach ((int key, KeyValueWriteResult result) in results.Index())
            {
                Assert.Equal(await RevisionOfAsync($"app/{key}"), result.Revision);
            }
        }
    }

    protected override void Define(Hosting.ReplicaHostDefinition node)
    {
        base.Define(node);
        node.KeyValueStores.Add("framed");
    }

    private static PipelinedCall Put(string key, string group = "kv") => new()
    {
        Put = new() { Group = group, Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(key) },
    };

    private async Task<long> RevisionOfAsync(string key) =>
        (await Local.GetAsync(ByteString.CopyFromUtf8(key).Memory)).ModRevision;

    private Task<PipelinedAnswer[]> SendAsync(string subject, params PipelinedCall[] calls) =>
        SendAsync(subject, acceptsRuns: true, calls);

    private async Task<PipelinedAnswer[]> SendAsync(string subject, bool acceptsRuns, PipelinedCall[] calls)
    {
        using var stream = new KeyValue.KeyValueClient(RawChannel()).PipelineMany(Bearer(subject));
        await stream.RequestStream.WriteAsync(new()
        {
            Calls = { calls.Select((call, i) => new PipelinedCall(call) { Id = (ulong)i + 1 }) },
            AcceptsRuns = acceptsRuns,
        });
        await stream.RequestStream.CompleteAsync();
        List<PipelinedAnswers> messages = await stream.ResponseStream.ReadAllAsync().ToListAsync();
        return [.. messages.SelectMany(message => message.Answers).OrderBy(answer => answer.Id)];
    }
}
