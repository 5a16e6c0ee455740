using Recipes;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

public sealed class FailedWriteTests : SingleNodeTest
{
    private static readonly byte[] Key = [1], Value = [7], One = BitConverter.GetBytes(1L);
    private static readonly WriteDurability Nowhere = WriteDurability.Regions("nowhere");

    private static KeyValueBatch Batch => new KeyValueBatch().Put(Key, Value);

    private static KeyValueTransaction Transaction => new KeyValueTransaction().Then(TxnOperation.Put(Key, Value));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_rejected_write_of_a_store_throws(bool isRemote)
    {
        IKeyValueStore store = StoreOf(isRemote).WithDurability(Nowhere);
        await RejectedAsync(store.PutAsync(new(Key), Value));
        await RejectedAsync(store.DeleteAsync(new(Key)));
        await RejectedAsync(store.AppendAsync(Key, Value));
        await RejectedAsync(store.CompareAndSetAsync(Key, null, Value));
        await RejectedAsync(store.WriteAsync(Batch));
        await RejectedAsync(store.CommitBatchAsync(Batch, default));
        await RejectedAsync(store.CommitAsync(Transaction));
        Assert.Equal(WriteOutcome.Rejected, (await store.TryPutAsync(Key, Value)).Outcome);

        PartitionedStore partitioned = PartitionedStore.Of(store);
        await RejectedAsync(partitioned.PutAsync(Key, Value));
        await RejectedAsync(partitioned.DeleteAsync(Key));
        await RejectedAsync(partitioned.AppendAsync(Key, Value));
        await RejectedAsync(partitioned.CompareAndSetAsync(Key, null, Value));
        await RejectedAsync(partitioned.CommitBatchAsync(Batch));
        await RejectedAsync(partitioned.CommitAsync(Transaction));
        Assert.Equal(WriteOutcome.Rejected, (await partitioned.TryPutAsync(Key, Value)).Outcome);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_rejected_write_of_a_log_throws(bool isRemote)
    {
        IReplicatedLog log = LogOf(isRemote).WithDurability(Nowhere);
        await RejectedAsync(log.AppendAsync(Value));
        await RejectedAsync(log.AppendBatchAsync([new(Value)]));
        await RejectedAsync(log.TrimAsync(1));

        PartitionedLog partitioned = new("log", [log]);
        await RejectedAsync(partitioned.AppendAsync("key", Value));
        await RejectedAsync(partitioned.AppendBatchAsync("key", [new(Value)]));

        await using PartitionedProducer producer = partitioned.CreateProducer();
        using CancellationTokenSource patience = new(Patience);
        await RejectedAsync(producer.AppendAsync("key", Value));
        await RejectedAsync(producer.AppendAsync("key", Value, patience.Token));
        Assert.Equal(WriteOutcome.Rejected, (await producer.TryAppendAsync("key", Value)).Outcome);
    }

    [Fact]
    public async Task A_rejected_command_throws()
    {
        await RejectedAsync(Host.StateMachine<Counter>("counter").WithAcknowledgement(new(2, 1, [])).ProposeAsync(One));
        await RejectedAsync(Client.StateMachine("counter").WithAcknowledgement(new(2, 1, [])).ProposeAsync(One));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_condition_is_a_result_but_a_size_limit_throws(bool isRemote)
    {
        IKeyValueStore store = StoreOf(isRemote);
        KeyValueBatch guarded = Batch.RequireValue(Value, Value);
        LogAppendResult append = await LogOf(isRemote).AppendBatchAsync([new(Value)], new() { ExpectedPosition = 9 });
        Assert.Equal(WriteOutcome.ConditionFailed, append.Outcome);
        Assert.Equal(WriteOutcome.ConditionFailed, (await store.CompareAndSetAsync(Key, Value, Value)).Outcome);
        Assert.Equal(WriteOutcome.ConditionFailed, (await store.WriteAsync(guarded)).Outcome);
        Assert.Equal(WriteOutcome.ConditionFailed, (await store.CommitBatchAsync(guarded, default)).Outcome);
        Assert.False((await store.CommitAsync(Transaction.If(TxnCondition.Exists(Key)))).Succeeded);

        await store.PutAsync(Key, new byte[1 << 20]);
        await Assert.ThrowsAsync<WriteFailedException>(() => store.AppendAsync(Key, Value).AsTask());
        await Assert.ThrowsAsync<WriteFailedException>(
            () => store.WriteAsync(new KeyValueBatch().Append(Key, Value)).AsTask());
    }

    [Fact]
    public async Task A_write_that_is_canceled_after_it_was_queued_throws_as_indeterminate()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(TestCluster.Store);
        await store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.Get(Key)));
        await cluster.StopNodeAsync(await cluster.FollowerAsync());
        using CancellationTokenSource cancel = new();

        Task write = store.CommitAsync(Transaction, new() { Durability = WriteDurability.All }, cancel.Token).AsTask();
        await UntilAsync(async () => (await store.GetAsync(Key)).Found);
        await cancel.CancelAsync();

        Assert.Equal(WriteOutcome.Indeterminate, (await Assert.ThrowsAsync<WriteFailedException>(() => write)).Outcome);
    }

    [Theory]
    [InlineData(WriteOutcome.Rejected)]
    [InlineData(WriteOutcome.Indeterminate)]
    public void A_failed_transaction_names_no_branch_but_can_be_printed(WriteOutcome outcome)
    {
        TransactionResult result = new() { Outcome = outcome };

        Assert.Equal(outcome, Assert.Throws<WriteFailedException>(() => result.Succeeded).Outcome);
        Assert.Contains($"Outcome = {outcome}", $"{result}");
    }

    protected override void Define(ReplicaHostDefinition definition)
    {
        base.Define(definition);
        definition.StateMachines["counter"] = new Counter();
    }

    private static async Task RejectedAsync<T>(ValueTask<T> write)
    {
        WriteFailedException error = await Assert.ThrowsAsync<WriteFailedException>(write.AsTask);
        Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (error.Outcome, error.Reason));
    }
}
