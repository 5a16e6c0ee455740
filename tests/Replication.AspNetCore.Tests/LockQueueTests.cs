using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests;

[Collection(nameof(SharedCluster))]
[Trait("Size", "Large")]
public sealed class LockQueueTests(SharedCluster.Nodes cluster)
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task Candidates_and_observers_read_a_few_keys_however_long_the_queue_is(bool remote)
    {
        const int Crowd = 60;
        IKeyValueStore store = await cluster.ResetAsync(remote);
        LockHandle first = await store.CampaignAsync("e", "first", Hour);
        CountingStore counted = new(store);
        List<FencingToken> served = [];
        Task crowd = Task.WhenAll(Enumerable.Range(0, Crowd).Select(async i =>
        {
            await using LockHandle held = await counted.CampaignAsync("e", $"{i}", Hour);
            Assert.Equal(new($"{i}", held.FencingToken), await counted.GetLeaderAsync("e"));
            served.Add(held.FencingToken);
        }));
        await UntilAsync(async () => await store.CountAsync() == Crowd + 1);

        await first.DisposeAsync();
        await crowd.WaitAsync(2 * Minute);

        Assert.Equal(served.Order(), served);
        Assert.InRange(counted.Keys, Crowd, 6 * Crowd);
    }

    // 'o' is a client of release 0.2, 'u' a new client whose key gets no stamp, and 'n' a new client.
    [Theory, InlineData("onoonnuon"), InlineData("noounnouu")]
    public async Task Old_and_new_clients_hold_a_lock_one_at_a_time_in_order_of_arrival(string kinds)
    {
        IKeyValueStore store = await cluster.ResetAsync(false);
        List<Task<LockHandle>?> turns = [];
        foreach (char kind in kinds)
        {
            InterceptedStore own = new(kind == 'u' ? new UnstampedStore(store) : store);
            string value = $"{turns.Count}";
            turns.Add(kind == 'o' ? null : own.CampaignAsync("e", value, Hour));

            // In a range, later old keys come first in one case and last in the other.
            int name = kinds[0] == 'o' ? turns.Count : 99 - turns.Count;
            await (kind == 'o'
                ? store.PutStringAsync($"_elections/e/{name:x32}", value)
                : UntilAsync(() => !own.Watches.IsEmpty));
        }

        for (int i = 0; i < turns.Count; i++)
        {
            LockHandle? held = turns[i] is { } turn ? await turn.WaitAsync(Minute) : null;

            // This is how release 0.2 finds the holder.
            KeyValueItem oldest = (await store.EnumerateAsync().ToListAsync()).MinBy(item => item.CreateRevision);
            Assert.Equal(($"{i}", $"{i}"), (oldest.ValueAsString(), (await store.GetLeaderAsync("e"))?.Value));
            Assert.DoesNotContain(turns.Skip(i + 1), later => later is { IsCompleted: true });
            await (held?.ReleaseAsync() ?? (Task)store.DeleteAsync(oldest.KeyAsString()));
        }
    }

    [Theory, InlineData(0, false), InlineData(100, true)]
    public async Task A_try_ends_when_the_store_stops_responding(int milliseconds, bool grants)
    {
        SilentStore store = new(await cluster.ResetAsync(false), grants);
        await Assert.ThrowsAsync<QuorumUnavailableException>(() =>
            store.TryAcquireLockAsync("a", TimeSpan.FromMilliseconds(milliseconds), Hour).WaitAsync(Minute));
    }

    [Fact]
    public async Task A_waiter_keeps_its_place_while_the_store_keeps_its_lease()
    {
        IKeyValueStore store = await cluster.ResetAsync(false);
        LockHandle held = await store.AcquireLockAsync("a", Hour);
        OutageStore cutOff = new(store);
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        Task<LockHandle> turn = cutOff.AcquireLockAsync("a", ttl);
        await UntilAsync(async () => await store.CountAsync() == 2);
        KeyValueItem place = await store.EnumerateAsync().LastAsync();

        await Task.Delay(ttl * 1.3);
        await held.DisposeAsync();
        await Task.Delay(100);
        Assert.False(turn.IsCompleted);
        cutOff.IsOver = true;

        await using LockHandle next = await turn.WaitAsync(Minute);
        Assert.Equal(place.KeyAsString(), next.Key);
    }

    [Fact]
    public async Task A_handle_that_was_paused_past_its_time_is_lost_and_sends_nothing()
    {
        LateTimers time = new();
        int renewals = 0;
        InterceptedStore store = new(await cluster.ResetAsync(false))
        {
            AfterKeepAlive = _ => Task.FromResult(Interlocked.Increment(ref renewals)),
        };
        await using LeaseHandle lease = await LeaseHandle.OpenAsync(store, Hour, time);
        CancellationToken lost = lease.Lost;

        time.Pause = Hour;
        time.Advance(Hour / 4);

        await UntilAsync(() => lost.IsCancellationRequested || renewals > 0);
        Assert.Equal(0, renewals);
    }

    /// <summary>A clock that has moved on further than its timers have noticed.</summary>
    private sealed class LateTimers : Microsoft.Extensions.Time.Testing.FakeTimeProvider
    {
        public TimeSpan Pause { get; set; }

        public override long GetTimestamp() => base.GetTimestamp() + Pause.Ticks;
    }

    private sealed class CountingStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        private int _keys;

        public int Keys => _keys;

        public override async ValueTask<KeyValuePage> ReadRangeAsync(
            RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
            Count(await base.ReadRangeAsync(query, consistency, cancellationToken));

        public override async ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
            CancellationToken cancellationToken) =>
            Count(await base.ScanPageAsync(from, to, limit, consistency, cancellationToken));

        private KeyValuePage Count(KeyValuePage page)
        {
            Interlocked.Add(ref _keys, page.Items.Count);
            return page;
        }
    }

    private sealed class UnstampedStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public override ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
        {
            TxnOperation put = transaction.ThenOperations.Single();
            put = TxnOperation.Put(put.Key, put.Value, leaseId: put.LeaseId);
            return base.TryCommitAsync(new KeyValueTransaction().Then(put), options, cancellationToken);
        }
    }

    /// <summary>Refuses keep-alives at first. Its leases do not expire meanwhile, as without a quorum.</summary>
    private sealed class OutageStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public bool IsOver { get; set; }

        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken) =>
            request switch
            {
                StoreRequest.GrantLease grant => grant.Return<T>(GrantAsync(grant, cancellationToken)),
                StoreRequest.KeepAlive when !IsOver =>
                    throw new WriteFailedException(WriteOutcome.Rejected, RejectReason.NoQuorum),
                _ => base.ExecuteAsync(request, cancellationToken),
            };

        private async ValueTask<LeaseInfo> GrantAsync(StoreRequest.GrantLease grant, CancellationToken token) =>
            await base.ExecuteAsync(grant with { Ttl = Hour }, token) with { Ttl = grant.Ttl };
    }

    private sealed class SilentStore(IKeyValueStore store, bool grants) : DelegatingKeyValueStore(store)
    {
        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken) =>
            request switch
            {
                StoreRequest.GrantLease when !grants => HangAsync<T>(cancellationToken),
                StoreRequest.RevokeLease => HangAsync<T>(CancellationToken.None),
                _ => base.ExecuteAsync(request, cancellationToken),
            };

        public override ValueTask<KeyValuePage> ReadRangeAsync(
            RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
            HangAsync<KeyValuePage>(cancellationToken);

        public override ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
            HangAsync<TransactionResult>(cancellationToken);

        private static ValueTask<T> HangAsync<T>(CancellationToken token) =>
            new(new TaskCompletionSource<T>().Task.WaitAsync(token));
    }
}
