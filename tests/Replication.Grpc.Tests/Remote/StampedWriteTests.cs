using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Placement;
using Replication.Invoking;
using Replication.Invoking.Routing;

namespace Replication.Grpc.Tests.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Writes without a request id whose requests or responses are lost. Appends show a second execution.
/// </summary>
[Trait("Size", "Large")]
public sealed class StampedWriteTests
{
    [Fact]
    public async Task A_lost_response_is_replayed_from_a_new_clients_first_write_on()
    {
        await using TestCluster cluster = await StartAsync(1, "kv", "log");
        using LossyClient client = new(cluster.AddressOf(1));
        IKeyValueStore store = cluster[1].OpenStore("kv");

        foreach (int bytes in new[] { 1, 70_000 })
        {
            Assert.NotNull((await client.LoseResponseAsync(KeyValueMethods.Append, Append("kv", bytes))).Response);
        }

        var created = await client.LoseResponseAsync(
            KeyValueMethods.CompareAndSet, new() { Group = "kv", Key = ByteString.CopyFromUtf8("new") });
        var logged = await client.LoseResponseAsync(
            LogMethods.Append, new() { Group = "log", Value = ByteString.CopyFromUtf8("v") });
        long lease = (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        var revoked = await client.LoseResponseAsync(StoreMethods.RevokeLease, new() { Group = "kv", LeaseId = lease });

        Assert.Equal(70_001, await LengthAsync(cluster, "kv"));
        Assert.Equal(WriteOutcome.Committed, created.Response?.Outcome);
        Assert.Equal(1, logged.Response?.Position);
        Assert.True(revoked.Response?.Found);
    }

    [Fact]
    public async Task A_delayed_first_attempt_does_not_execute_after_its_resend()
    {
        await using TestCluster cluster = await StartAsync(1, "kv");
        using LossyClient client = new(cluster.AddressOf(1));
        Func<Task<WriteResponse>>? delayed = null;

        var result = await client.CallAsync(
            KeyValueMethods.Append, Append("kv"),
            send => (delayed ??= send) == send ? throw LossyClient.Reset() : send());
        Assert.NotNull(result.Response);
        await Record.ExceptionAsync(delayed!);

        Assert.Equal(1, await LengthAsync(cluster, "kv"));
    }

    [Fact]
    public async Task A_refusal_is_final_only_after_an_attempt_that_may_have_executed()
    {
        await using TestCluster cluster = await StartAsync(1, "kv");
        using LossyClient client = new(cluster.AddressOf(1));

        // A witness refuses every basis.
        const RejectReason Reason = RejectReason.StampRefused;
        var plain = await client.CallAsync(
            KeyValueMethods.Append, Append("kv"), send => client.Stamp is null ? send() : throw Refusal(Reason));
        Assert.NotNull(plain.Response);

        int attempts = 0;
        var unknown = await client.CallAsync(
            KeyValueMethods.Append, Append("kv"), _ => throw (++attempts == 1 ? LossyClient.Reset() : Refusal(Reason)));
        Assert.Equal(
            (Replication.WriteOutcome.Indeterminate, 2),
            (RemoteOutcomes.OfFailedWrite(unknown, "kv", default).Outcome, attempts));

        int unstamped = 0;
        var lost = await client.CallAsync(KeyValueMethods.Append, Append("kv"), _ =>
        {
            unstamped += client.Stamp is null ? 1 : 0;
            throw client.Stamp is null ? LossyClient.Reset() : Refusal(Reason);
        });
        Assert.Equal((true, 1, 1), (lost.MayHaveEntered, unstamped, await LengthAsync(cluster, "kv")));
    }

    [Fact]
    public async Task A_write_that_a_witness_could_not_serve_gets_a_stamp_again()
    {
        await using TestCluster cluster = await StartAsync(1, "kv");
        using LossyClient client = new(cluster.AddressOf(1));
        int attempts = 0;

        var result = await client.CallAsync(KeyValueMethods.Append, Append("kv"), send => ++attempts switch
        {
            1 or 2 => throw Refusal(RejectReason.StampRefused),
            3 => throw Refusal(RejectReason.NotLeader),
            4 => throw LossyClient.Reset(),
            _ => send(),
        });

        Assert.NotNull(result.Response);
        Assert.Equal(1, await LengthAsync(cluster, "kv"));
    }

    [Fact]
    public async Task A_lost_request_to_a_whole_partitioned_store_is_resent_in_each_layout()
    {
        await using TestCluster cluster = await StartAsync(1);
        using LossyClient client = new(cluster.AddressOf(1));
        foreach (int? count in new int?[] { 2, 3, null })
        {
            string[] groups = count is null ? ["a"] : Primitives.PartitionName.GroupsOf("a", count.Value);
            await cluster.CreateAsync("a", replicas: 1, count);
            await Task.WhenAll(groups.Select(group => UntilStampedAsync(cluster, 1, group)));
            Assert.NotNull((await client.LoseResponseAsync(KeyValueMethods.Append, Append("a"))).Response);
            int attempts = 0;

            var result = await client.CallAsync(
                KeyValueMethods.Append, Append("a"), send => ++attempts == 1 ? throw LossyClient.Reset() : send());

            Assert.NotNull(result.Response);
            Assert.Equal(2, await LengthAsync(cluster, "a"));
            await cluster[1].DeleteStoreAsync("a");
            await Wait.UntilAsync(() => groups.All(at => cluster[1].FindGroup(at) is null));
        }
    }

    [Fact]
    public async Task A_forwarded_write_is_replayed_after_its_replica_has_moved()
    {
        await using TestCluster cluster = await StartAsync(2);
        await cluster.CreateAsync("a", replicas: 1);
        int replica = cluster.NodesOf("a")[0];
        await UntilStampedAsync(cluster, replica, "a");
        using LossyClient client = new(cluster.AddressOf(cluster.NodeWithout("a")));

        var result =
            await client.LoseResponseAsync(KeyValueMethods.Append, Append("a"), () => cluster.DrainAsync(replica));

        Assert.NotNull(result.Response);
        Assert.Equal(1, await LengthAsync(cluster, "a"));
    }

    [Fact]
    public async Task An_embedded_write_is_replayed_by_another_node_after_its_own_replica_has_left()
    {
        await using TestCluster cluster =
            await TestCluster.StartOnLoopbackAsync(2, node => node.Options.WriteTimeout = Wait.Patience);
        await cluster.CreateAsync("a", replicas: 1);
        int replica = cluster.NodesOf("a")[0];
        await UntilStampedAsync(cluster, replica, "a");
        RoutedCalls<IKeyValueStore> calls = new(cluster[replica].Router, "a", (at, name) => at.Store(name));

        var result = await calls.WriteAsync(
            async (store, id, end) =>
            {
                var written = await store.TryAppendAsync("k"u8.ToArray(), new byte[1], id, end);
                if (store is RemoteKeyValueStore || written.Revision == 0)
                {
                    return written;
                }

                await cluster.DrainAsync(replica);
                return OutcomeShape.Batch.Failed(Replication.WriteOutcome.Indeterminate, default);
            },
            default, OutcomeShape.Batch, default);

        Assert.Equal((Replication.WriteOutcome.Committed, 1), (result.Outcome, await LengthAsync(cluster, "a")));
    }

    [Fact]
    public async Task A_write_is_not_resent_into_another_history_but_a_new_one_succeeds()
    {
        await using TestCluster cluster = await StartAsync(1);
        await CreateAsync();
        using LossyClient client = new(cluster.AddressOf(1));

        var lost = await client.LoseResponseAsync(KeyValueMethods.Append, Append("a"), async () =>
        {
            await cluster[1].DeleteStoreAsync("a");
            await Wait.UntilAsync(() => cluster[1].FindGroup("a") is null);
            await CreateAsync();
        });
        Assert.Equal((null, true, 0), (lost.Response, lost.MayHaveEntered, await LengthAsync(cluster, "a")));

        client.Stamps.Of("a")!.Learn(client.Stamp!.BasisHistory, client.Stamp.BasisPosition);
        Assert.NotNull((await client.LoseResponseAsync(KeyValueMethods.Append, Append("a"))).Response);
        Assert.Equal(1, await LengthAsync(cluster, "a"));

        async Task CreateAsync()
        {
            await cluster.CreateAsync("a", replicas: 1);
            await UntilStampedAsync(cluster, 1, "a");
        }
    }

    [Fact]
    public void A_basis_is_fetched_only_by_an_older_client_whose_health_checks_did_not_bring_one()
    {
        FakeTimeProvider time = new();
        StampSource stamps = new(isNode: false, time);
        stamps.Learn(StatusAt(5));
        (StampSource.Group near, StampSource.Group far) = (stamps.Of("a"), stamps.Of("b"));
        Assert.Equal((5, false, false), (near.Next()!.BasisPosition, stamps.IsStale(near), stamps.IsStale(far)));
        Assert.Equal(["a"], stamps.Wanted);

        time.Advance(TimeSpan.FromHours(1));
        stamps.Learn(StatusAt(4));
        Assert.Equal((true, true), (stamps.IsStale(near), stamps.IsStale(far)));
        stamps.Learn(StatusAt(9));
        Assert.Equal((9, false), (near.Next()!.BasisPosition, stamps.IsStale(near)));

        static StatusResponse StatusAt(long position) =>
            new() { Bases = { ["a"] = new() { History = 7, Position = position } } };
    }

    private static AppendRequest Append(string group, int bytes = 1) =>
        new() { Group = group, Key = ByteString.CopyFromUtf8("k"), Suffix = ByteString.CopyFrom(new byte[bytes]) };

    private static CallException Refusal(RejectReason reason) => ErrorDetails.ToException(ErrorDetails.ToFailure(
        ErrorDetails.ToException(new() { Reason = reason, Outcome = WriteOutcome.Rejected }, "Refused.")));

    private static async Task<int> LengthAsync(TestCluster cluster, string group) =>
        (await cluster.Connect().KeyValueStore(group).GetAsync("k")).Value.Length;

    private static async Task<TestCluster> StartAsync(int nodes, params string[] groups)
    {
        TestCluster cluster = await TestCluster.StartOnLoopbackAsync(nodes, node => node.ReplicatedLogs.Add("log"));
        await Task.WhenAll(groups.Select(group => UntilStampedAsync(cluster, 1, group)));
        return cluster;
    }

    private static Task UntilStampedAsync(TestCluster cluster, int node, string group) => Wait.UntilAsync(
        () => cluster[node].FindGroup(group)?.Client.WriteBasis.IsNone == false);
}
