using Replication.Access;

namespace Replication.Grpc.Tests.Authorization;

public sealed class LogAccessTests : GuardedNodeTest
{
    private const string LogPolicy = Policy + """
          - {principals: [app], stores: [log], allow: [write]}
          - {principals: [support], stores: [log, audit], allow: [read]}
        """;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_writer_appends_a_reader_consumes_and_only_an_administrator_manages()
    {
        Assert.True(await ReloadAsync(LogPolicy));
        var (writer, reader) = (As("app").ReplicatedLog("log"), As("support").ReplicatedLog("log"));
        ReplicationClient root = As("root");

        LogAppendCondition atEnd = new() { ExpectedPosition = (await writer.GetInfoAsync()).LastPosition + 1 };
        var session = await writer.OpenSessionAsync();
        (await writer.AppendBatchAsync([new(new byte[1])], atEnd, session.Next())).EnsureCommitted();
        (await writer.TrimAsync(1)).EnsureCommitted();
        await DeniedAsync(() => writer.TryTrimAsync(2).AsTask());
        await DeniedAsync(() => reader.TryTrimAsync(1).AsTask());
        LogConsumerClaim claim = (await reader.ClaimConsumerAsync("c", "i", Hour))!;
        Assert.True(await reader.CommitConsumerAsync(claim, await reader.SeekAsync(LogStart.End)));

        await DeniedAsync(() => reader.TryAppendBatchAsync([new(new byte[1])]).AsTask());
        await DeniedAsync(() => writer.ClaimConsumerAsync("c", "i", Hour).AsTask());
        await DeniedAsync(() => writer.CommitConsumerAsync(claim, default).AsTask());
        foreach (RemoteReplicatedLog log in new[] { writer, reader })
        {
            await DeniedAsync(() => log.SetRetentionAsync(default).AsTask());
            await DeniedAsync(() => log.ResetConsumerAsync("c", default).AsTask());
            await DeniedAsync(() => log.DeleteConsumerAsync("c").AsTask());
        }

        Assert.True(await root.ReplicatedLog("log").ResetConsumerAsync("c", default));
        await AuditedAsync(entry => entry is { Kind: AuditKind.Admin, Operation: "Log/ResetConsumer c" });
        Assert.NotNull(await As("support").ReplicatedLog("audit").ClaimConsumerAsync("c", "i", Hour));
        Assert.True(await root.ReplicatedLog("audit").DeleteConsumerAsync("c"));
        await DeniedAsync(() => root.ReplicatedLog("audit").SetRetentionAsync(default).AsTask(), "audit log");
    }

    [Fact]
    public async Task A_stream_outlives_a_renewed_token_but_not_an_expired_one_or_its_right()
    {
        Assert.True(await ReloadAsync(LogPolicy));
        ReplicatedLog log = Cluster[1].ReplicatedLog("log");
        ReplicationClient renewing = Connect(options => options.TokenProvider = _ => new(Issuer.Issue("support")));
        await using var renewed = renewing.ReplicatedLog("log").SubscribeAsync(1).GetAsyncEnumerator();
        await using var expiring = As("support").ReplicatedLog("log").SubscribeAsync(1).GetAsyncEnumerator();
        for (int i = 0; i < 2; i++)
        {
            await log.AppendStringAsync("a");
            Assert.True(await renewed.MoveNextAsync() && await expiring.MoveNextAsync());
        }

        Issuer.Shift = TimeSpan.FromHours(2);
        await log.AppendStringAsync("b");
        await DeniedAsync(() => expiring.MoveNextAsync().AsTask(), "expired");
        Assert.True(await renewed.MoveNextAsync());
        await log.AppendStringAsync("c");
        Assert.True(await renewed.MoveNextAsync());
        Assert.Equal(4, renewed.Current.Position);

        Assert.True(await ReloadAsync(Policy));
        await log.AppendStringAsync("d");
        await DeniedAsync(() => renewed.MoveNextAsync().AsTask());
    }
}
