using System.Diagnostics;
using System.Globalization;
using System.Threading.Channels;
using Replication.Groups.Shell;

namespace Replication.Patterns.Queues;

/// <summary>Claims and handles the messages of a partition under one lease, until the queue is idle, the lease is
/// lost or the run stops.</summary>
/// <remarks>The claims are not on the lease, so a message never lacks its marker. Only the owner's key is, and its end
/// tells the other instances to free them. One claim and one batch of settlements are under way at a time, so the
/// messages that arrive meanwhile share the next commit.</remarks>
internal sealed class ClaimOwner
{
    // Each takes a condition and three operations.
    private const int MaxBatch = 250;

    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MaxWatchLag = TimeSpan.FromSeconds(1);

    private readonly QueuePartition _at;
    private readonly QueueRun _run;
    private readonly LeaseHandle _lease;
    private readonly CancellationToken _interrupt;
    private readonly string _name = $"{Guid.NewGuid():N}";
    private readonly string _id;
    private readonly byte[] _key;
    private readonly long _began = Stopwatch.GetTimestamp();
    private readonly List<Task> _deliveries = [];
    private readonly PublishSignal _settled = new();

    // The number of held claims bounds it.
    private readonly Channel<Settlement> _settlements = Channel.CreateUnbounded<Settlement>();
    private int _held;
    private int _limit = MaxBatch;
    private long _claims;

    // The value of the owner's key. A claim needs it, so raising it keeps out one whose outcome is unknown.
    private long _generation;

    private ClaimOwner(QueuePartition at, LeaseHandle lease, CancellationToken interrupt)
    {
        (_at, _run, _lease, _interrupt, _id) = (at, at.Run, lease, interrupt, QueueKeys.IdIn(at.Store.Name, _name));
        _key = _run.Keys.Owner(_id);
    }

    private TxnCondition IsCurrent => TxnCondition.Value(_key, TxnComparison.Equal, TextOf(_generation));

    // A message keeps its claim while its settlement is under way, but not its slot.
    private int Room => (3 * _run.Options.MaxConcurrency) - Volatile.Read(ref _held);

    public static async Task ServeAsync(QueuePartition at)
    {
        LeaseHandle lease =
            await at.Store.OpenLeaseAsync(at.Run.Options.ClaimTimeout, at.Run.Stop).ConfigureAwait(false);
        await using var revoke = lease.ConfigureAwait(false);
        using var interrupt = CancellationTokenSource.CreateLinkedTokenSource(lease.Lost, at.Run.Interrupt);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(lease.Lost, at.Run.Stop);
        await new ClaimOwner(at, lease, interrupt.Token).RunAsync(end.Token).ConfigureAwait(false);
    }

    private static string TextOf(long number) => number.ToString(CultureInfo.InvariantCulture);

    private async Task RunAsync(CancellationToken end)
    {
        await CommitAsync(new KeyValueTransaction().Then(PutOwner(_generation)), end).ConfigureAwait(false);
        Task settling = SettleAllAsync();
        await _run.RepeatAsync(_at.Store, async () =>
        {
            try
            {
                await ClaimAllAsync(end).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (end.IsCancellationRequested)
            {
                // The running handlers are awaited below.
            }
        }).ConfigureAwait(false);
        await Task.WhenAll(_deliveries).ConfigureAwait(false);
        _settlements.Writer.Complete();
        await settling.ConfigureAwait(false);
    }

    private async Task ClaimAllAsync(CancellationToken end)
    {
        while (true)
        {
            if (!await _at.WaitForDueAsync(IdleTime, end).ConfigureAwait(false))
            {
                if (Volatile.Read(ref _held) == 0)
                {
                    return;
                }

                continue;
            }

            for (Task settled = _settled.Next(); Room <= 0; settled = _settled.Next())
            {
                await settled.WaitAsync(end).ConfigureAwait(false);
            }

            await _run.Slots.WaitAsync(end).ConfigureAwait(false);

            // Quick handlers end together, and their slots should share a claim.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            Task changed = _at.Changed.Next();
            List<Ticket> tickets = Choose();
            if (tickets is [] || !await TryClaimAsync(tickets).ConfigureAwait(false))
            {
                await changed.WaitAsync(tickets is [] ? DueWindow.StealAfter / 2 : MaxWatchLag, end)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // It has one slot at the start, and one for each ticket at the end.
    private List<Ticket> Choose()
    {
        int count = Math.Min(Math.Min(Room, _limit), 1 + _run.Slots.CurrentCount);
        List<Ticket> tickets = _at.Window.Choose(_id, _at.Now, Stopwatch.GetElapsedTime(_began), count, Random.Shared);
        int slots = 1;
        while (slots < tickets.Count && _run.Slots.Wait(0, CancellationToken.None))
        {
            slots++;
        }

        if (tickets is [])
        {
            _run.Slots.Release();
            return tickets;
        }

        return tickets[..slots];
    }

    // Returns false after a conflict. It passes each ticket's slot on, or frees it.
    private async Task<bool> TryClaimAsync(List<Ticket> tickets)
    {
        QueueKeys keys = _run.Keys;
        byte[] value = ValueFormats.Encode($"{_name}/{TextOf(++_claims)}");
        List<MessageClaim> claims = tickets.ConvertAll(each => new MessageClaim(keys, _at.Store.Name, each.Id, value));
        KeyValueTransaction transaction = new KeyValueTransaction().If(IsCurrent).Else(TxnOperation.Get(_key));
        foreach ((Ticket ticket, MessageClaim claim) in tickets.Zip(claims))
        {
            transaction.If(TxnCondition.Exists(ticket.Key)).Then(
                TxnOperation.Get(keys.Message(ticket.Id)), TxnOperation.Delete(ticket.Key),
                TxnOperation.Put(claim.Guard.Key, value));
        }

        TransactionResult result;
        try
        {
            // A stop lets it finish, or its messages would wait for the lease.
            result = await CommitAsync(transaction, _run.GiveUp).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            _run.Slots.Release(tickets.Count);
            if (tickets.Count > 1
                && error is ArgumentException or KeyValueStoreException { Error: StoreError.TransactionTooLarge })
            {
                _limit = tickets.Count / 2;
                return true;
            }

            if (error is not (ArgumentException or ReplicationException { IsSafeToRetry: true }))
            {
                await _run.RepeatAsync(_at.Store, () => UndoAsync(tickets, claims)).ConfigureAwait(false);
            }

            throw;
        }

        if (!result.Succeeded)
        {
            _run.Slots.Release(tickets.Count);
            if (result.Results[0].Items is [])
            {
                _lease.MarkLost();
            }

            return false;
        }

        _limit = Math.Min(MaxBatch, _limit + 1);
        _at.Window.Remove(tickets);
        _deliveries.RemoveAll(delivery => delivery.IsCompleted);
        Interlocked.Add(ref _held, tickets.Count);
        _deliveries.AddRange(claims.Select((claim, index) => DeliverAsync(claim, result.Results[3 * index].Items)));
        return true;
    }

    // Makes sure that a claim with an unknown outcome holds no message, even if it is still on its way.
    private async Task UndoAsync(List<Ticket> tickets, List<MessageClaim> claims)
    {
        await CommitAsync(new KeyValueTransaction().If(IsCurrent).Then(PutOwner(_generation + 1)), _run.GiveUp)
            .ConfigureAwait(false);
        _generation++;
        Settlement[] releases = [.. tickets.Zip(claims, (ticket, claim) => Settlement.Release(_at, claim, ticket.Due))];
        await Settlement.TryCommitAsync(_at, releases, isContended: false).ConfigureAwait(false);
    }

    private async Task DeliverAsync(MessageClaim claim, IReadOnlyList<KeyValueItem> stored)
    {
        StoredMessage? message = stored is [var item] ? StoredMessage.TryDecode(item.Value) : null;

        // Reading the token also checks the clock, in case the process was paused.
        bool mayStart = !_run.Stop.IsCancellationRequested && !_lease.Lost.IsCancellationRequested;
        Exception? error = message is not null && mayStart
            ? await _run.AttemptAsync(claim, message, _interrupt).ConfigureAwait(false)
            : null;
        _run.Slots.Release();
        if (claim.IsCompleted)
        {
            OnSettled(1);
            return;
        }

        // An interrupted handler can throw anything, and that says nothing about the message.
        _settlements.Writer.TryWrite(
            stored is [] ? Settlement.Complete(_at, claim)
            : message is null ? Settlement.Unreadable(_at, claim)
            : mayStart && error is null ? Settlement.Complete(_at, claim)
            : error is null || _interrupt.IsCancellationRequested ? Settlement.Release(_at, claim, message.Due)
            : Settlement.Fail(_at, claim, message, error));
    }

    private async Task SettleAllAsync()
    {
        while (await _settlements.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            List<Settlement> batch = [];
            while (batch.Count < Settlement.MaxBatch && _settlements.Reader.TryRead(out Settlement? next))
            {
                batch.Add(next);
            }

            await _run.RepeatAsync(_at.Store, () => Settlement.TryCommitAsync(_at, [.. batch], isContended: false))
                .ConfigureAwait(false);
            OnSettled(batch.Count);
        }
    }

    private void OnSettled(int count)
    {
        Interlocked.Add(ref _held, -count);
        _settled.Raise();
    }

    private TxnOperation PutOwner(long generation) => TxnOperation.Put(_key, TextOf(generation), leaseId: _lease.Id);

    private ValueTask<TransactionResult> CommitAsync(KeyValueTransaction transaction, CancellationToken token) =>
        _at.Clock.CommitAsync(_at.Store, transaction, token);
}
