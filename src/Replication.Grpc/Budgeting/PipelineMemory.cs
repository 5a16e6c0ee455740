using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Budgeting;

/// <summary>The memory of the calls in one stream. Small calls and answers are only counted; others get reservations,
/// as unary calls do. Thread-safe.</summary>
internal sealed class PipelineMemory(RequestMemory budget) : IDisposable
{
    private const int CallBytes = 1024;
    private const int AnswerBytes = 256;

    private readonly CallMemory? _stream;
    private readonly MemoryUse _requests = MemoryUse.Request;
    private readonly MemoryUse _responses = MemoryUse.Response;
    private long _countedBytes;

    public PipelineMemory(CallMemory stream)
        : this(stream.Budget) => (_stream, _requests, _responses) = (stream, stream.RequestUse, stream.ResponseUse);

    /// <summary>Gets whether streams must stay shallow, to leave room for other clients.</summary>
    public bool IsShort => budget.Calls.IsHalfFull;

    /// <summary>Gets the number of calls in flight at which the stream pauses.</summary>
    public int MaxCalls => IsShort ? 64 : 4096;

    /// <summary>Gets their size at which it pauses. One client alone is slowed down, and not refused.</summary>
    public long MaxRequestBytes { get; } = Math.Min(32 << 20, budget.LimitBytes / 48);

    private PortMemory? Port => _stream?.Port;

    public static bool IsLarge(PipelinedCall call) => CostOf(call) > RequestMemory.FreeBytes;

    /// <summary>Counts calls that have arrived, also if they must be refused.</summary>
    public bool TryBegin(ReadOnlySpan<PipelinedCall> calls)
    {
        Count(CountedBytesOf(calls));
        return budget.Calls.TryAdd(0, CallPriority.Ordinary);
    }

    public void Answered(ReadOnlySpan<PipelinedCall> calls, ReadOnlySpan<PipelinedAnswer> answers) =>
        Count(CountedBytesOf(answers) - CountedBytesOf(calls));

    public void Sent(ReadOnlySpan<PipelinedAnswer> answers) => Count(-CountedBytesOf(answers));

    public async Task<MemoryReservation> ReserveRequestAsync(PipelinedCall call, CancellationToken token)
    {
        MemoryReservation memory = new(budget, _requests);
        await memory.HoldAsync(CostOf(call), call.Timeout, token).ConfigureAwait(false);
        return memory;
    }

    public async Task<MemoryReservation> ReserveResultAsync(PipelinedCall call, CancellationToken token)
    {
        MemoryReservation memory = new(budget, _responses);
        long cost = await WriteResults.EstimateAsync(call.Request!, memory, Port).ConfigureAwait(false);
        if (!memory.TryResize(cost))
        {
            await memory.WaitAsync(cost, call.Timeout, token).ConfigureAwait(false);
        }

        return memory;
    }

    /// <summary>Reserves answers. If those of reads do not fit, returns the cost to wait for; otherwise 0.</summary>
    public long Hold(ReadOnlySpan<PipelinedAnswer> answers, ref MemoryReservation? memory)
    {
        // Answers can be several times larger than the calls that were counted for them.
        long free = budget.Calls.UsedBytes > budget.Calls.LimitBytes ? CallBytes : RequestMemory.FreeBytes;
        long total = 0;
        foreach (PipelinedAnswer answer in answers)
        {
            long cost = ResponseCosts.Of(answer);
            total += cost > free ? Math.Max(cost, RequestMemory.FreeBytes + 1) : 0;
        }

        if (total == 0)
        {
            memory?.Dispose();
            return 0;
        }

        memory ??= new(budget, _responses);
        if (answers[0] is { Get: null, Range: null })
        {
            memory.KeepResult(total);
            return 0;
        }

        return memory.TryFit(total) ? 0 : total;
    }

    /// <summary>Releases the answers that were never sent.</summary>
    public void Dispose() => budget.Calls.Remove(Interlocked.Exchange(ref _countedBytes, 0));

    private static long CostOf(PipelinedCall call)
    {
        long items = call.Txn is { } txn ? 2 * (txn.Conditions.Count + txn.Then.Count + txn.Otherwise.Count)
            : (call.Batch ?? call.CommitBatch?.Batch)?.Operations.Count ?? 0;
        return RequestCosts.OfBytes(call.ReceivedBytes) + (items * RequestCosts.ItemBytes);
    }

    private static long CountedBytesOf(ReadOnlySpan<PipelinedCall> calls)
    {
        long bytes = 0;
        foreach (PipelinedCall call in calls)
        {
            long cost = CostOf(call);
            bytes += CallBytes + (cost <= RequestMemory.FreeBytes || call.Get is not null ? cost : 0);
        }

        return bytes;
    }

    private static long CountedBytesOf(ReadOnlySpan<PipelinedAnswer> answers)
    {
        long bytes = 0;
        foreach (PipelinedAnswer answer in answers)
        {
            long cost = ResponseCosts.Of(answer);
            bytes += AnswerBytes + (cost <= RequestMemory.FreeBytes ? cost / 2 : 0);
            bytes += 2 * sizeof(ulong) * (answer.Run?.LaterIds.Count ?? 0);
        }

        return bytes;
    }

    private void Count(long bytes)
    {
        Interlocked.Add(ref _countedBytes, bytes);
        budget.Calls.Add(bytes);
    }
}
