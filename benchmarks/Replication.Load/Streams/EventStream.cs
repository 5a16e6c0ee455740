namespace Replication.Load.Streams;

/// <summary>The same ordered, pipelined load for the log of every system.</summary>
internal abstract class EventStream(string name)
{
    public const int RecordBytes = 256;
    protected const int InFlight = 4096;

    public string Name => name;

    /// <summary>Gets how many appends may wait for their acknowledgement.</summary>
    public int MaxPending { get; init; } = InFlight;

    public long Count { get; private set; }

    /// <summary>Appends records and waits for the acknowledgement of each.</summary>
    public abstract Task AppendAsync(int count);

    /// <summary>Reads all records from the start, and checks their bytes and order.</summary>
    public abstract Task ReplayAsync();

    protected async Task PipelineAsync<T>(
        int count, Func<ReadOnlyMemory<byte>, ValueTask<T>> send, Func<T, ValueTask> confirm)
    {
        Queue<T> pending = new(MaxPending);
        for (long end = Count + count; Count < end; Count++)
        {
            while (pending.Count < Math.Min(MaxPending, end - Count))
            {
                pending.Enqueue(await send(Records.At(Count + pending.Count + 1, RecordBytes)));
            }

            await confirm(pending.Dequeue());
        }
    }

    protected async Task VerifyAsync<T>(IAsyncEnumerable<T> records, Func<T, ReadOnlyMemory<byte>> valueOf)
    {
        long position = 0;
        await foreach (T record in records)
        {
            Records.Verify(++position, RecordBytes, valueOf(record).Span);
            if (position == Count)
            {
                return;
            }
        }

        throw new InvalidOperationException($"{name} replayed {position} of {Count} records.");
    }
}
