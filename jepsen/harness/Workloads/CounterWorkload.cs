using System.Globalization;
using Replication;
using Replication.Testing.Checkers;
using static Harness.Workloads.Keys;

namespace Harness.Workloads;

/// <summary>Counters: one byte more for each increment, and the length is the count. Half of the clients make one plain
/// call for an increment. The others repeat it with a request id, which careless clients omit.</summary>
internal sealed class CounterWorkload(WorkloadSettings settings) : IWorkload
{
    private const int IncrementsPerCounter = 400;
    private const int AttemptsMax = 50;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    // Other faults may expire records early, or make a node refuse a resend for good.
    private static readonly string[] PassingFaults = ["flap", "kill", "partition", "pause", "reset", "rolling", "slow"];

    private long _increments;
    private long _floods;
    private long _refused;
    private long _term;
    private long _acrossElections;

    /// <inheritdoc/>
    public string Model => settings is { IsSound: true, Floods: false, HasWitnesses: false }
        && !settings.Nemeses.Except(PassingFaults).Any()
        ? "known-outcomes"
        : "exactly-once";

    /// <inheritdoc/>
    public async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        if (settings.Floods && client.Number == 0)
        {
            await FloodAsync(client, cancellationToken);
        }
        else if (client.Random.Next(0, 2) == 0)
        {
            await ReadAsync(client, Interlocked.Read(ref _increments) / IncrementsPerCounter, cancellationToken);
        }
        else if (!settings.IsSound)
        {
            await IncrementAsync(client, counter => RepeatAsync(client, session: null, counter, cancellationToken));
        }
        else if (client.Number % 4 < 2)
        {
            // Every second client is pinned to a node, so pairs get the same kind.
            await IncrementAsync(client, counter => SendOnceAsync(client, counter, cancellationToken));
        }
        else if (await TryOpenAsync(client, cancellationToken) is { } session)
        {
            await IncrementAsync(client, counter => RepeatAsync(client, session, counter, cancellationToken));
        }
    }

    /// <inheritdoc/>
    public Verdict? Coverage(History history)
    {
        return settings.Floods ? Some(Interlocked.Read(ref _refused), "ended as unknown after an eviction")
            : settings.IsSound && settings.Nemeses.Contains("kill")
                ? Some(Interlocked.Read(ref _acrossElections), "committed across a leader change")
            : null;

        static Verdict Some(long count, string what) => count > 0
            ? Verdict.Valid($"{count} plain increments {what}.")
            : Verdict.Unknown($"No plain increment {what}.");
    }

    /// <inheritdoc/>
    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        long last = Interlocked.Read(ref _increments) / IncrementsPerCounter;
        for (long number = -Interlocked.Read(ref _floods); number <= last; number++)
        {
            await ReadAsync(client, number, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task IncrementAsync(WorkloadClient client, Func<byte[], ValueTask<KeyValueWriteResult>> write)
    {
        string counter = NameOf(Interlocked.Increment(ref _increments) / IncrementsPerCounter);
        return client.WriteAsync(
            "increment", HistoryValue.FromText(counter), 1, () => write(Bytes(counter)), _ => HistoryValue.Null);
    }

    // Each has its own counter, with a negative number, where no other unknown outcome can hide a second execution.
    private Task FloodAsync(WorkloadClient client, CancellationToken token)
    {
        string counter = NameOf(-Interlocked.Increment(ref _floods));
        return client.WriteAsync("increment", HistoryValue.FromText(counter), 1, async () =>
        {
            KeyValueWriteResult result = await EvictedWrite.RunAsync(client, Bytes(counter), token);
            Interlocked.Add(ref _refused, result.Outcome == WriteOutcome.Indeterminate ? 1 : 0);
            return Receipt.Of(result, _ => HistoryValue.Null);
        });
    }

    private async ValueTask<KeyValueWriteResult> SendOnceAsync(
        WorkloadClient client, byte[] counter, CancellationToken token)
    {
        long before = Interlocked.Read(ref _term);
        KeyValueWriteResult result = await client.Store.TryAppendAsync(counter, Bytes("+"), default, token);
        if (result.Outcome == WriteOutcome.Committed && result.Id.Term.Value > before)
        {
            Interlocked.CompareExchange(ref _term, result.Id.Term.Value, before);
            Interlocked.Add(ref _acrossElections, before > 0 ? 1 : 0);
        }

        return result;
    }

    private static async ValueTask<KeyValueWriteResult> RepeatAsync(
        WorkloadClient client, ClientSession? session, byte[] counter, CancellationToken token)
    {
        RequestId request = session?.Next() ?? default;
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            // The library hides most faults, so a caller that stops waiting is the usual reason for a repeat.
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(token);
            limit.CancelAfter(attempt == 0 && client.Random.Next(0, 8) == 0 ? 1 : Timeout.Infinite);
            try
            {
                KeyValueWriteResult result =
                    await client.Store.TryAppendAsync(counter, Bytes("+"), request, limit.Token);
                if (result.Outcome == WriteOutcome.Committed)
                {
                    session?.Complete(request);
                    return result;
                }
            }
            catch (OperationCanceledException) when (limit.IsCancellationRequested)
            {
                // It was not sent.
            }

            await Task.Delay(Pause, token);
        }

        // A rejection says nothing about the attempts before it.
        return new() { Outcome = WriteOutcome.Indeterminate };
    }

    private static async Task<ClientSession?> TryOpenAsync(WorkloadClient client, CancellationToken token)
    {
        try
        {
            return await client.SessionAsync(token);
        }
        catch (Exception error) when (WorkloadClient.IsOfStore(error))
        {
            return null;
        }
    }

    private static Task ReadAsync(WorkloadClient client, long number, CancellationToken cancellationToken)
    {
        string counter = NameOf(number);
        return client.ReadAsync("read", HistoryValue.FromText(counter), async () =>
        {
            KeyValueReadResult result = await client.Store
                .GetAsync(Bytes(counter), ReadConsistency.Linearizable, cancellationToken).ConfigureAwait(false);
            return Answer.Of(result, result.Value.Length);
        });
    }

    private static string NameOf(long number) => string.Create(CultureInfo.InvariantCulture, $"c{number}");
}
