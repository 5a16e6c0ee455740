using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>The store as a generated stub sees it. Its default level is ConsistentPrefix.</summary>
[Trait("Size", "Large")]
public sealed class RawStoreTests : SingleNodeTest
{
    private IKeyValueStore Local => StoreOf(isRemote: false);

    [Fact]
    public async Task Only_an_unspecified_level_takes_the_store_default()
    {
        await Local.FillAsync("k");
        IKeyValueStore remote = StoreOf(isRemote: true);
        Assert.Equal(ReadLevel.Linearizable, (await Channel.KeyValue.GetAsync(Get(default, null))).Header.Level);
        foreach (ReadConsistency level in new[] { default, ReadConsistency.Linearizable })
        {
            Replication.ReadLevel expected = level.IsSpecified
                ? Replication.ReadLevel.Linearizable
                : Replication.ReadLevel.ConsistentPrefix;
            Assert.Equal(expected, (await remote.GetAsync(Bytes("k").Memory, level)).Level);
            Assert.Equal(expected, (await remote.ScanPageAsync(default, default, 1, level)).Level);
            Assert.Equal(expected, (await remote.ReadRangeAsync(new(KeyRange.All), level)).Level);
        }

        PipelinedAnswer[] answers = await PipelineAsync(
            new(Get(default, null)) { UseDefaultLevel = true }, Get(default, null));
        Assert.Equal([ReadLevel.ConsistentPrefix, ReadLevel.Linearizable], answers.Select(a => a.Get.Header.Level));
    }

    [Fact]
    public async Task Session_gets_that_arrive_together_are_each_held_to_their_own_token()
    {
        StorePosition old = (await Local.FillAsync("k")).Position;
        StorePosition now = (await Local.FillAsync("k")).Position;
        Assert.All(await PipelineAsync(Session(old), Session(now)), answer =>
        {
            Assert.Equal((ReadLevel.Session, now.Revision), (answer.Get.Header.Level, answer.Get.ModRevision));
            Assert.Equal(now.Revision, SessionToken.Parse(answer.Get.Header.SessionToken).Positions[0].Revision);
        });

        PipelinedAnswer[] ahead = await PipelineAsync(Session(now), Session(now with { Revision = 99 }));
        Assert.Equal((true, StoreErrorCode.FutureRevision), (ahead[0].Get.Found, ahead[1].Failure.Error.StoreError));
        PipelinedAnswer[] foreign = await PipelineAsync(Session(now), Session(now with { HistoryId = 1L << 62 }));
        Assert.Equal(StoreErrorCode.TokenForeign, foreign[1].Failure.Error.StoreError);

        static GetRequest Session(StorePosition seen) =>
            Get(ReadLevel.Session, new() { SessionTokens = { SessionToken.At(seen) } });
    }

    [Fact]
    public async Task Deferred_snapshot_gets_stay_at_their_revision()
    {
        long revision = (await Local.FillAsync("k", 1 << 20)).Revision;
        await Local.FillAsync("k");
        GetRequest get = Get(ReadLevel.Snapshot, new() { Revision = revision });
        Assert.All(await PipelineAsync(get, get, get), answer =>
            Assert.Equal((1 << 20, revision), (answer.Get.Value.Length, answer.Get.Header.Revision)));
    }

    [Theory]
    [InlineData("Get", "'options':{'revision':1}")]
    [InlineData("Get", "'level':77")]
    [InlineData("Get", "'level':5,'useDefaultLevel':true")]
    [InlineData("Get", "'level':2,'options':{'maxStalenessMs':'NaN'}")]
    [InlineData("Get", "'level':3,'options':{'revision':1,'timestamp':1}")]
    [InlineData("Get", "'level':3,'options':{'revision':99}", StatusCode.OutOfRange)]
    [InlineData("Get", "'level':4,'options':{'sessionTokens':['nonsense']}")]
    [InlineData("Get", "'options':{'fallbacks':[{},{},{},{},{},{},{}]}")]
    [InlineData("Range", "'query':{'keys':{'start':'Yg==','end':'YQ=='}}")]
    [InlineData("Range", "'query':{'keys':{'prefix':'YQ==','end':'Yg=='}}")]
    [InlineData("Range", "'query':{'limit':-1}")]
    [InlineData("Txn", "'then':[{'delete':'aw=='},{}]")]
    [InlineData("Txn", "'then':[{'deleteRange':{}}]")]
    [InlineData("Txn", "'then':[{'deleteRange':{'keys':{'key':''}}}]")]
    [InlineData("Txn", "'conditions':[{'key':'aw=='}]")]
    [InlineData("Txn", "'conditions':[{'key':'aw==','operator':256,'value':''}],'otherwise':[{'delete':'aw=='}]")]
    [InlineData("Txn", "'then':[{'put':{'key':'aw==','ttlMs':'9223372036854775807'}}]")]
    [InlineData("Txn", "'then':[{'put':{'key':'aw==','leaseId':77}}]", StatusCode.NotFound)]
    [InlineData("Txn", "'then':[{'increment':{'key':'aw==','delta':1}}]", StatusCode.FailedPrecondition)]
    [InlineData("Txn", "'then':[{'delete':'aw=='}],'request':{'sessionId':1,'sequence':-1}")]
    [InlineData("TentativeTxn", "'then':[{'delete':'aw=='}],'durability':{'all':true}")]
    [InlineData("GetOutcome", "'writeId':'x'")]
    [InlineData("Grant", "'ttlMs':-1")]
    [InlineData("Compact", "'revision':99", StatusCode.OutOfRange)]
    [InlineData("Hold", "'holdId':1,'revision':1,'durationMs':-1")]
    [InlineData("Watch", "'fromRevision':-1")]
    [InlineData("Watch", "'fromRevision':99", StatusCode.OutOfRange)]
    public async Task Bad_input_gets_a_specific_status_and_changes_nothing(
        string method, string fields, StatusCode code = StatusCode.InvalidArgument)
    {
        long revision = (await Local.FillAsync("k")).Revision;
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => method switch
        {
            "Get" => Channel.KeyValue.GetAsync(new(Parse<GetRequest>()) { Key = Bytes("k") }).ResponseAsync,
            "Range" => Channel.KeyValue.RangeAsync(Parse<RangeRequest>()).ResponseAsync,
            "Txn" => Channel.KeyValue.TxnAsync(Parse<TxnRequest>()).ResponseAsync,
            "TentativeTxn" => Channel.KeyValue.TentativeTxnAsync(Parse<TxnRequest>()).ResponseAsync,
            "GetOutcome" => Channel.KeyValue.GetOutcomeAsync(Parse<GetOutcomeRequest>()).ResponseAsync,
            "Grant" => Channel.Leases.GrantAsync(Parse<GrantLeaseRequest>()).ResponseAsync,
            "Compact" => Channel.History.CompactAsync(Parse<CompactRequest>()).ResponseAsync,
            "Hold" => Channel.History.HoldAsync(Parse<HoldRequest>()).ResponseAsync,
            _ => Channel.History.Watch(Parse<ChangesRequest>()).ResponseStream.MoveNext(),
        });

        bool isRead = method is "Get" or "Range" or "GetOutcome" or "Watch";
        Assert.Equal(code, error.StatusCode);
        Assert.Equal(isRead ? WriteOutcome.Unspecified : WriteOutcome.Rejected, ErrorDetails.Find(error)!.Outcome);
        Assert.Equal(revision, (await Local.GetAsync(Bytes("k").Memory, ReadConsistency.Linearizable)).Revision);

        T Parse<T>()
            where T : IMessage, new() => JsonParser.Default.Parse<T>($"{{'group':'kv',{fields}}}".Replace('\'', '"'));
    }

    [Fact]
    public async Task A_remote_log_meets_weaker_levels_and_refuses_snapshots()
    {
        IReplicatedLog log = LogOf(isRemote: true);
        await log.AppendAsync(Bytes("v").Memory);
        Assert.Equal(1, await log.ReadAsync(1, ReadConsistency.Session()).CountAsync());
        Assert.Equal(1, await log.ReadAsync(1, ReadConsistency.Eventual).CountAsync());
        await Assert.ThrowsAsync<ArgumentException>(
            async () => await log.ReadAsync(1, ReadConsistency.Snapshot(1)).CountAsync());
    }

    [Fact]
    public void Wire_enums_have_the_names_and_numbers_of_the_store()
    {
        // NotPrimary is sent as a reject reason.
        Assert.Equal(Members<StoreError>().Except(["NotPrimary=15"]), Members<StoreErrorCode>());
        Assert.Equal(Members<Replication.ReadLevel>(), Members<ReadLevel>());
        Assert.Equal(Members<TxnComparison>(), Members<TxnCompare.Types.Operator>());
        Assert.Equal(Members<TentativeState>(), Members<GetOutcomeResponse.Types.State>());

        static IEnumerable<string> Members<T>()
            where T : struct, Enum => Enum.GetValues<T>().Select(value => $"{value}={value:D}");
    }

    internal static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    protected override void Define(ReplicaHostDefinition definition)
    {
        base.Define(definition);
        definition.Options.StoreDefaults.DefaultConsistency = "prefix";
    }

    private static GetRequest Get(ReadLevel level, ReadOptions? options) =>
        new() { Group = "kv", Key = Bytes("k"), Level = level, Options = options };

    private async Task<PipelinedAnswer[]> PipelineAsync(params GetRequest[] gets)
    {
        using var call = Channel.KeyValue.PipelineMany();
        await call.RequestStream.WriteAsync(
            new() { Calls = { gets.Select((get, i) => new PipelinedCall { Id = (ulong)i + 1, Get = get }) } });
        await call.RequestStream.CompleteAsync();
        List<PipelinedAnswers> messages = await call.ResponseStream.ReadAllAsync().ToListAsync();
        PipelinedAnswer[] answers = [.. messages.SelectMany(message => message.Answers).OrderBy(answer => answer.Id)];
        Assert.Equal(gets.Length, answers.Length);
        return answers;
    }
}
