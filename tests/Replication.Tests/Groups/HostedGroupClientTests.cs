using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Reads;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Groups;

/// <summary>What a call leaves behind, and what it never begins.</summary>
public sealed class HostedGroupClientTests
{
    private static readonly MonotonicClock Clock = new(TimeProvider.System);
    private readonly CompletionQueue _completions = new(Clock);

    [Fact]
    public async Task A_write_that_is_cancelled_before_it_begins_fails_where_it_is_awaited()
    {
        LoopInbox inbox = new(Clock);
        ValueTask<ProposalCompletion> write =
            ClientOf(NewGroup(), inbox).ProposeAsync(default, new CancellationToken(canceled: true));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await write);
        Assert.True(inbox.IsEmpty);
    }

    [Fact]
    public async Task What_is_used_again_keeps_no_group_that_may_be_gone()
    {
        LoopInbox inbox = new(Clock);
        HostedGroupClient client = ClientOf(NewGroup(), inbox);
        ValueTask<ProposalCompletion> write = client.ProposeAsync(default, CancellationToken.None);
        Proposal proposal = (Proposal)inbox.TakeAll()!;
        proposal.Complete(new ProposalCompletion { Outcome = WriteOutcome.Committed });
        _completions.Send(runsAtOnce: true);
        Assert.NotNull(proposal.Group);
        Assert.Equal(WriteOutcome.Committed, (await write).Outcome);
        Assert.Null(proposal.Group);

        ValueTask<ReadPosition> read = client.ReadIndexAsync(mayUseLease: false, CancellationToken.None);
        ReadRequest request = (ReadRequest)inbox.TakeAll()!;
        request.Complete(default);
        _completions.Send(runsAtOnce: true);
        Assert.NotNull(request.Group);
        await read;
        Assert.Null(request.Group);
    }

    [Fact]
    public async Task A_small_payload_that_was_taken_stays_when_its_call_is_used_again()
    {
        LoopInbox inbox = new(Clock);
        HostedGroupClient client = ClientOf(NewGroup(), inbox);
        List<(Proposal Call, ReadOnlyMemory<byte> Payload)> taken = [];
        for (byte number = 1; number <= 2; number++)
        {
            ValueTask<bool> write = client.WriteSmallAsync([number], null, null, (in _) => true, CancellationToken.None);
            Proposal proposal = (Proposal)inbox.TakeAll()!;
            taken.Add((proposal, proposal.Payload));
            proposal.Complete(default);
            _completions.Send(runsAtOnce: true);
            await write;
        }

        Assert.Same(taken[0].Call, taken[1].Call);
        Assert.Equal([1, 2], taken.SelectMany(call => call.Payload.ToArray()));
    }

    [Fact]
    public void A_read_of_several_keys_is_known_as_one_for_many()
    {
        using TestReplica replica = new();
        LoopInbox inbox = new(Clock);
        KeyValueStore store = new(ClientOf(NewGroup(), inbox), replica.Engine, new(), new(1), TimeSpan.FromHours(1));

        Assert.False(store.MultiGetAsync([new byte[1]]).AsTask().IsCompleted);
        Assert.True(((PooledRead)inbox.TakeAll()!).IsForMany);
        Assert.False(store.ScanAsync(default, default, 1).AsTask().IsCompleted);
        Assert.True(((PooledRead)inbox.TakeAll()!).IsForMany);
        Assert.False(store.GetAsync(new byte[1]).AsTask().IsCompleted);
        Assert.False(((PooledRead)inbox.TakeAll()!).IsForMany);
    }

    [Fact]
    public void A_read_of_a_log_is_known_as_one_for_many()
    {
        using TestReplica replica = new(isLog: true);
        LoopInbox inbox = new(Clock);
        ReplicatedLog log = new(ClientOf(NewGroup(), inbox), replica.Log!, 1 << 20, TimeSpan.FromHours(1));

        Assert.False(log.ReadAsync(from: 1).GetAsyncEnumerator().MoveNextAsync().AsTask().IsCompleted);

        Assert.True(((PooledRead)inbox.TakeAll()!).IsForMany);
    }

    [Fact]
    public async Task A_get_waits_for_the_disk_outside_the_step_and_reads_memory_within_it()
    {
        FaultyDisk disk = new(new InMemoryFileSystem());
        using TestReplica replica = new(files: disk);

        // A small value would be stored in the manifest.
        string value = new('v', 8192);
        replica.Apply(1, TestReplica.Command(TestReplica.Put("key", value)));
        replica.Checkpoint();
        replica.Restart();
        LoopInbox inbox = new(Clock);
        KeyValueStore store = new(ClientOf(NewGroup(), inbox), replica.Engine, new(), new(1), TimeSpan.FromHours(1));
        disk.ReadsGoOn.Reset();

        (bool isDone, Task<KeyValueReadResult> cold) = await GetInStepAsync(store, inbox, disk.ReadsGoOn.Set);

        Assert.False(isDone);
        Assert.Equal(value, TestReplica.Text((await cold).Value));
        Assert.True((await GetInStepAsync(store, inbox, () => { })).IsDone);
    }

    // On a pool thread: on the test's own, which has a context, no continuation runs at once.
    private async Task<(bool IsDone, Task<KeyValueReadResult> Get)> GetInStepAsync(
        KeyValueStore store, LoopInbox inbox, Action afterwards)
    {
        try
        {
            return await Task.Run(() =>
            {
                Task<KeyValueReadResult> get = store.GetAsync(TestReplica.Bytes("key")).AsTask();
                ((PooledRead)inbox.TakeAll()!).Complete(default);
                _completions.Send(runsAtOnce: true);
                return (get.IsCompleted, get);
            }).WaitAsync(TimeSpan.FromSeconds(30));
        }
        finally
        {
            afterwards();
        }
    }

    private static ReplicaGroup NewGroup() => new SteppedCluster(nodes: 1).Nodes[0].Group;

    private HostedGroupClient ClientOf(ReplicaGroup group, LoopInbox inbox) =>
        new(group, inbox, Clock, _completions, callersStep: false, () => null);
}
