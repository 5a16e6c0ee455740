using Replication;

namespace Harness.Operations.Clients;

/// <summary>Two contenders for a lock. Each holder writes under its guard, and shows its fencing token to a resource
/// outside the store.</summary>
internal sealed class LockClient(IKeyValueStore store, Incidents incidents)
{
    private const string Check = "lock";
    private readonly Lock _gate = new();
    private readonly int[] _turns = new int[2];
    private FencingToken _highest;

    public int Turns => _turns.Sum();

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(Enumerable.Range(0, _turns.Length).Select(
        contender => incidents.RepeatAsync($"contender {contender}", () => TakeTurnAsync(contender, stop), stop)));

    /// <summary>Waits until each contender has had a whole turn.</summary>
    public Task CheckAsync()
    {
        int[] before = [.. _turns];
        return Eventually.HoldsAsync(Check, () => _turns.Zip(before).All(turns => turns.First >= turns.Second + 2)
            ? null
            : $"The lock does not pass between its contenders. {incidents.Latest("contender")}");
    }

    private async Task TakeTurnAsync(int contender, CancellationToken stop)
    {
        await using LockHandle held = await store.AcquireLockAsync("job", cancellationToken: stop);
        FencingToken token = held.FencingToken;
        for (int write = 0; write < 2; write++)
        {
            FencingToken before = Highest();
            TransactionResult result = await store.TryCommitAsync(
                new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("holder", $"{token}")),
                cancellationToken: stop);
            if (!result.EnsureCommitted().Succeeded || held.Lost.IsCancellationRequested)
            {
                incidents.Add(Impact.Locks, $"contender {contender} lost the lock with the token {token}.");
                return;
            }

            if (token < before)
            {
                incidents.AddViolation(Check, $"the holder of token {token} wrote after the holder of {before}.");
            }

            Highest(token);
            await Task.Delay(250, stop);
        }

        Interlocked.Increment(ref _turns[contender]);
    }

    private FencingToken Highest(FencingToken shown = default)
    {
        lock (_gate)
        {
            return _highest = shown > _highest ? shown : _highest;
        }
    }
}
