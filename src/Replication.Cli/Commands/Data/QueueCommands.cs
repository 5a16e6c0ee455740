using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Queues;

namespace Replication.Cli.Commands;

/// <summary>Lists the queues of a store, and lists, retries and deletes their messages.</summary>
internal static class QueueCommands
{
    private const int DefaultLimit = 100;
    private const int ConcurrentChanges = 32;

    private static readonly Argument<string> Name = new("NAME") { Description = "the name of the queue" };

    private static readonly Argument<string?> Id =
        new("ID") { Description = "the id of the message", Arity = ArgumentArity.ZeroOrOne };

    private static readonly Option<bool> AllDead = CommandLine.Flag("--all-dead", "every dead message, in place of ID");

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", $"the most messages to list ({DefaultLimit})", int.MaxValue);

    public static Command Create() => new("queue", "List queues, and list, retry or delete their dead messages.")
    {
        ClientContext.Define(new("list", "Show each queue that has messages, with its counts."), ListAsync),
        ClientContext.Define(
            new("dead", "Show the id, attempts, error and value of each dead message.") { Name, Limit },
            context => OutputPipe.WhileOpenAsync(stop => ListDeadAsync(context, stop))),
        ClientContext.Define(
            new("retry", "Deliver a dead message again, with all its retries.") { Name, Id, AllDead },
            context => ChangeAsync(context, "retried", "dead message", (queue, id) => queue.RetryAsync(id, default))),
        ClientContext.Define(
            new("delete", "Delete a message that is waiting, running or dead.") { Name, Id, AllDead, Confirmation.Yes },
            DeleteAsync),
    };

    private static async Task<PartitionedStore> OpenStoreAsync(ClientContext context) =>
        await context.CountPartitionsAsync(context.StoreName ?? "kv") is null
            ? PartitionedStore.Of(await context.OpenStoreAsync())
            : await context.Client.OpenPartitionedStoreAsync(context.StoreName ?? "kv");

    private static async Task<MessageQueue> OpenAsync(ClientContext context) =>
        MessageQueue.Of(await OpenStoreAsync(context), context.Arguments.GetRequiredValue(Name));

    private static async Task ListAsync(ClientContext context)
    {
        PartitionedStore store = (await OpenStoreAsync(context)).WithConsistency(IndexCommands.Level);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        QueueSummary[] queues = await QueueSummary.ListAsync(store, now, default);
        if (!context.IsJson)
        {
            Terminal.WriteTable(
                ["Queue", "Backlog", "Oldest", "Running", "Delayed", "Dead"],
                queues.Select(queue => (string[])
                [
                    queue.Name, $"{queue.Backlog}", queue.Backlog == 0 ? "-" : $"{(long)AgeOf(queue).TotalSeconds}s",
                    $"{queue.Running}", $"{queue.Delayed}", $"{queue.Dead}",
                ]));
            return;
        }

        Array.ForEach(queues, queue => ReportLine.Write(new JsonObject
        {
            ["name"] = queue.Name,
            ["backlog"] = queue.Backlog,
            ["oldestAgeMs"] = (long)AgeOf(queue).TotalMilliseconds,
            ["running"] = queue.Running,
            ["delayed"] = queue.Delayed,
            ["dead"] = queue.Dead,
        }));

        TimeSpan AgeOf(QueueSummary queue) => queue.OldestAgeAt(now.ToUnixTimeMilliseconds());
    }

    private static async Task ListDeadAsync(ClientContext context, CancellationToken stop)
    {
        (int limit, int listed) = (context.Arguments.GetValue(Limit) ?? DefaultLimit, 0);
        await foreach (DeadMessage message in (await OpenAsync(context)).ListDeadAsync(stop))
        {
            if (listed++ == limit)
            {
                await Console.Error.WriteLineAsync(
                    "There are more dead messages. Raise --limit to list them.", CancellationToken.None);
                return;
            }

            string[] cells = [message.Id, $"{message.Attempts}", message.Error, message.Json];
            context.Print(
                string.Join('\t', cells.Select(cell => DataText.Escape(Encoding.UTF8.GetBytes(cell)))),
                new()
                {
                    ["id"] = message.Id,
                    ["attempts"] = message.Attempts,
                    ["dueAt"] = message.DueAt.UtcDateTime,
                    ["error"] = message.Error,
                    ["value"] = message.Json,
                });
        }

        // A queue exists only through its messages, so a mistyped name looks like an empty queue.
        if (listed == 0)
        {
            await Console.Error.WriteLineAsync(
                $"Queue '{DataText.Printable(context.Arguments.GetRequiredValue(Name))}' has no dead messages. "
                + "'replication queue list' shows the names of the queues that have messages.", CancellationToken.None);
        }
    }

    private static Task DeleteAsync(ClientContext context)
    {
        if (IdOf(context) is not null)
        {
            return ChangeAsync(context, "deleted", "message", (queue, id) => queue.CancelAsync(id, default));
        }

        Confirmation.Require(
            context.Arguments, $"This deletes every dead message of queue '{context.Arguments.GetValue(Name)}'.");
        return ChangeAsync(context, "deleted", "dead message", (queue, id) => queue.DeleteDeadAsync(id, default));
    }

    private static string? IdOf(ClientContext context) =>
        context.Arguments.GetValue(Id) is var id && id is null == context.Arguments.GetValue(AllDead)
            ? id
            : throw new ArgumentException("Give either the ID of a message or --all-dead.");

    private static async Task ChangeAsync(
        ClientContext context, string effect, string subject, Func<MessageQueue, string, Task<bool>> change)
    {
        string? only = IdOf(context);
        MessageQueue queue = await OpenAsync(context);
        long count = 0;
        IAsyncEnumerable<string> ids =
            only is null ? queue.ListDeadAsync(default).Select(message => message.Id) : AsyncEnumerable.Repeat(only, 1);
        await Parallel.ForEachAsync(
            ids, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentChanges },
            async (id, _) => Interlocked.Add(ref count, await change(queue, id) ? 1 : 0));
        if (only is not null && count == 0)
        {
            throw new NodeException(
                ExitCode.KeyNotFound,
                $"Queue '{queue.Keys.Name}' has no {subject} '{DataText.Printable(only)}'. See 'replication queue "
                + $"dead {queue.Keys.Name} --store {context.StoreName ?? "kv"}'.");
        }

        context.Print($"Messages {effect}: {count}.", new() { ["outcome"] = effect, ["count"] = count });
    }
}
