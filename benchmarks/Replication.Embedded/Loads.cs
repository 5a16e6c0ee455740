using System.Diagnostics;
using KvProcesses.Workloads;
using Replication.Hosting;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Embedded;

/// <summary>Callers that make one call after the other, many at once.</summary>
internal static class Loads
{
    /// <summary>How many puts a new store takes until it grows no more: each key is there, and so are the older
    /// versions that checkpoints hold.</summary>
    public const int PutsToFill = 10 * Keys;

    // In all groups together.
    private const int Keys = 100_000;
    private const int CallsForEachTimed = 8;
    private static readonly ReadOnlyMemory<byte>[] Names =
        [.. Enumerable.Range(0, Keys).Select(key => (ReadOnlyMemory<byte>)BitConverter.GetBytes(key))];

    public static Call<KeyValueStore, KeyValueWriteResult> Put(int bytes)
    {
        byte[] value = new byte[bytes];
        Random.Shared.NextBytes(value);
        return new(
            (store, key) => store.PutAsync(Names[key], value), result => result.Outcome == WriteOutcome.Committed);
    }

    public static Call<KeyValueStore, KeyValueReadResult> Get(ReadConsistency consistency) =>
        new((store, key) => store.GetAsync(Names[key], consistency), result => result.Level == consistency.Level);

    public static Call<ReplicatedStateMachine<MemoryCluster.Counter>, StateMachineResult> Propose(int bytes)
    {
        byte[] command = new byte[bytes];
        return new((machine, _) => machine.ProposeAsync(command), result => result.Outcome == WriteOutcome.Committed);
    }

    public static async Task<LoadResult> RunAsync<TTarget, TResult>(
        IReadOnlyList<TTarget> targets, int inFlight, TimeSpan duration, int callsMin, Call<TTarget, TResult> call)
    {
        LatencyHistogram latencies = new();
        int groups = targets.Count;
        int keysOfEach = Keys / groups;
        long calls = 0;
        long asAsked = 0;
        long start = Stopwatch.GetTimestamp();
        TimeSpan processor = Environment.CpuUsage.TotalTime;
        long allocated = GC.GetTotalAllocatedBytes();
        await Task.WhenAll(Enumerable.Range(0, inFlight).Select(caller =>
            Task.Run(() => CallAsync(targets[caller % groups], caller))));
        double elapsed = Stopwatch.GetElapsedTime(start).TotalSeconds;
        return new LoadResult(
            calls / elapsed, latencies.Quantile(0.5), latencies.Quantile(0.99),
            (Environment.CpuUsage.TotalTime - processor).TotalMicroseconds / calls,
            (GC.GetTotalAllocatedBytes() - allocated) / (double)calls,
            asAsked / (double)calls);

        // Callers share no counter while they call: at a million calls a second that alone would be felt.
        async Task CallAsync(TTarget target, long number)
        {
            int made = 0;
            int wellMade = 0;
            while (Stopwatch.GetTimestamp() is long begun
                && (Stopwatch.GetElapsedTime(start, begun) < duration || number < callsMin))
            {
                for (int i = 0; i < CallsForEachTimed; i++, made++, number += inFlight)
                {
                    TResult result = await call.Make(target, (int)(number / groups % keysOfEach));
                    wellMade += call.IsAsAsked(result) ? 1 : 0;
                    if (i == 0)
                    {
                        latencies.Add(Stopwatch.GetElapsedTime(begun));
                    }
                }
            }

            Interlocked.Add(ref calls, made);
            Interlocked.Add(ref asAsked, wellMade);
        }
    }
}

/// <summary>What each caller does again and again.</summary>
/// <param name="Make">Makes the call, for the key with a number.</param>
/// <param name="IsAsAsked">Tells whether it was committed, or served at the level asked for.</param>
internal sealed record Call<TTarget, TResult>(
    Func<TTarget, int, ValueTask<TResult>> Make, Func<TResult, bool> IsAsAsked);

/// <summary>What a load did.</summary>
/// <param name="PerSecond">Calls that ended.</param>
/// <param name="P50">How long half of them took at most.</param>
/// <param name="P99">How long all but a hundredth took at most.</param>
/// <param name="ProcessorMicroseconds">Processor time of this process for each.</param>
/// <param name="AllocatedBytes">Bytes that this process allocated for each.</param>
/// <param name="AsAsked">The share that was committed, or served at the level asked for.</param>
internal readonly record struct LoadResult(
    double PerSecond, TimeSpan P50, TimeSpan P99, double ProcessorMicroseconds, double AllocatedBytes,
    double AsAsked);
