using Replication;

namespace Recipes;

public static class LogRecipes
{
    public static async Task UseAsync(IReplicatedLog log, TextWriter output)
    {
        long position = await log.AppendJsonAsync(new Order("tea", 2));

        await foreach (var record in log.ReadAsync(from: position))
        {
            output.WriteLine($"{record.Position}: {record.ReadJson<Order>()}");
        }

        await log.TrimAsync(before: position);
    }

    public static async Task ConsumeAsync(
        IReplicatedLog log, string? saved, Action<ReadOnlyMemory<byte>, string> commit, CancellationToken stop)
    {
        // snippet: cursor
        LogCursor cursor = saved is null ? default : LogCursor.Parse(saved);
        await foreach (LogRecord record in log.SubscribeAfterAsync(cursor, stop))
        {
            commit(record.Value, record.Cursor.ToString());
        }
        // end
    }

    public static async Task<long> AppendOnceAsync(IReplicatedLog log, byte[] record)
    {
        ClientSession session = await log.OpenSessionAsync(); // keep it for many writes
        RequestId request = session.Next();
        LogAppendResult result = await log.TryAppendAsync(record, request);
        if (result.Outcome == WriteOutcome.Indeterminate)
        {
            // The same id cannot append twice. A rejected retry leaves the first attempt unknown.
            LogAppendResult retry = await log.TryAppendAsync(record, request);
            result = retry.Outcome == WriteOutcome.Committed ? retry : result;
        }

        session.Complete(request); // lets the cluster forget the result
        long position = result.EnsureCommitted().Position;
        await log.CloseSessionAsync(session);
        return position;
    }
}
