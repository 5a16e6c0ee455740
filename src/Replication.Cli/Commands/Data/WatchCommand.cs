using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Parsing;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>Prints the changes of a key or a range, one per line.</summary>
internal static class WatchCommand
{
    private static readonly Option<long> FromRevision = CommandLine.Option(
        "--from-revision", "NUMBER", "the first revision to print (default: the next one)", Quantities.LongCount);

    private static readonly Option<object> After = CommandLine.Option<object>(
        "--after", "TOKEN", "continue after the sessionToken of a result or change; fails if that revision was lost",
        text => PartitionedPosition.TryParse(text.Trim().Trim('"'), out PartitionedPosition? position)
            ? position
            : SessionToken.Parse(text.Trim().Trim('"')));

    private static readonly Option<bool> Previous = CommandLine.Flag("--previous", "also print previous values");

    private static readonly Option<bool> NoFollow =
        CommandLine.Flag("--no-follow", "exit at the current revision instead of waiting for changes");

    private static readonly Option<TimeSpan?> Progress = CommandLine.Option<TimeSpan?>(
        "--progress", "DURATION", "print the revision reached at the start, and this often while nothing changes",
        text => Quantities.Duration(text) is { TotalMilliseconds: >= 10, TotalDays: <= 1 } interval
            ? interval
            : throw new FormatException("a duration from 10ms to 1d is expected"));

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "exit after the revision that reaches this many changes", int.MaxValue);

    public static Command Create() => ClientContext.Define(
        new Command("watch", "Print the changes of a key, a range or all keys.") { StoreOptions.OptionalKey }
            .WithRange().With(FromRevision, After, Previous, Progress, Limit, NoFollow).WithPartition(),
        context => OutputPipe.WhileOpenAsync(stop => WatchAsync(context, stop)));

    private static async Task WatchAsync(ClientContext context, CancellationToken stop)
    {
        ChangeQuery query = QueryOf(context.Arguments);
        if (await context.OpenWholeStoreAsync() is { } whole && whole.PartitionsOf(query.Range).Length > 1)
        {
            await WatchAllAsync(context, whole, query, stop);
            return;
        }

        IKeyValueStore store =
            await context.OpenPartitionAsync(all => all.Partitions[all.PartitionsOf(query.Range)[0]]);
        if (context.Arguments.GetValue(After) is { } token)
        {
            context.IsResuming = true;
            query = query.FromRevision == 0
                ? query.ContinueAfter(PositionIn(token as SessionToken ?? SessionToken.Empty, store.Name))
                : throw new ArgumentException("Give either --from-revision or --after.");
        }

        bool showsProgress = query.ProgressInterval is not null;
        long remaining = context.Arguments.GetValue(Limit) ?? long.MaxValue;
        long last = long.MaxValue;
        if (context.Arguments.GetValue(NoFollow))
        {
            // Only a progress notification shows that the watch has passed the changes of other keys.
            last = (await store.ReadChangesAsync(new ChangeQuery(query.Range), stop)).Revision;
            query = query with { ProgressInterval = TimeSpan.FromMilliseconds(50) };
        }

        await foreach (ChangeBatch batch in store.WatchAsync(query, stop))
        {
            if (showsProgress && batch.Changes.Count == 0)
            {
                context.Print($"{batch.Revision}\tPROGRESS", Event("progress", [], batch).At(batch.Position));
            }

            foreach (KeyValueChange change in batch.Changes.TakeWhile(change => change.Revision <= last))
            {
                Console.WriteLine(context.IsJson ? JsonOf(change, batch).ToJsonLine() : TextOf(change));
                last = --remaining == 0 ? change.Revision : last;
            }

            if (batch.Revision >= last)
            {
                return;
            }
        }
    }

    private static async Task WatchAllAsync(
        ClientContext context, PartitionedStore store, ChangeQuery query, CancellationToken stop)
    {
        object? after = context.Arguments.GetValue(After);
        if (query.FromRevision != 0 || after is SessionToken)
        {
            throw new ArgumentException(
                $"Each partition of store '{store.Name}' has its own revisions. Choose one with --partition, or give "
                + "--after the cursor from a line of 'watch --json'.");
        }

        context.IsResuming = after is not null;
        bool showsProgress = query.ProgressInterval is not null;
        long remaining = context.Arguments.GetValue(Limit) ?? long.MaxValue;
        PartitionedPosition? end = null;
        if (context.Arguments.GetValue(NoFollow))
        {
            end = await store.GetPositionAsync(query.Range, stop);
            query = query with { ProgressInterval = TimeSpan.FromMilliseconds(50) };
        }

        PartitionedPosition? cursor = null;
        try
        {
            await foreach (var batch in new PartitionWatch(store, query).RunAsync((PartitionedPosition?)after, stop))
            {
                cursor = batch.Position;
                if (showsProgress && batch is { Changes.Count: 0, Partition: 0 })
                {
                    context.Print($"{cursor}\tPROGRESS", new() { ["type"] = "progress", ["cursor"] = $"{cursor}" });
                }

                if (!Print(context, batch, ref remaining) || (end is not null && HasReached(cursor, end)))
                {
                    return;
                }
            }
        }
        catch (QuorumUnavailableException e) when (cursor is not null)
        {
            throw new NodeException(ExitCode.NotDone, $"{e.Message} Continue with --after {cursor}", e);
        }

        bool HasReached(PartitionedPosition position, PartitionedPosition goal) => Enumerable
            .Range(0, store.Partitions.Count).All(i => position.PositionOf(i).Revision >= goal.PositionOf(i).Revision);
    }

    // Only the last line of a batch has the cursor, which can be long. Returns false at the limit.
    private static bool Print(ClientContext context, PartitionedChangeBatch batch, ref long remaining)
    {
        foreach ((int i, KeyValueChange change) in batch.Changes.Index())
        {
            KeyValueChange? next = batch.Changes.ElementAtOrDefault(i + 1);
            remaining--;
            bool isAtLimit = remaining <= 0 && next?.Revision != change.Revision;
            JsonObject? json = context.IsJson ? JsonOf(change, batch.Source!).In(batch.Partition) : null;
            if (isAtLimit || next is null)
            {
                json?.Add("cursor", $"{batch.Position.With(batch.Partition, PositionOf(change, batch.Source!))}");
            }

            Console.WriteLine(json?.ToJsonLine() ?? $"{batch.Partition}:{TextOf(change)}");
            if (isAtLimit)
            {
                return false;
            }
        }

        return true;
    }

    private static StorePosition PositionOf(KeyValueChange change, ChangeBatch batch) =>
        batch.Position with { Revision = change.Revision, Timestamp = change.Timestamp };

    private static ChangeQuery QueryOf(ParseResult parsed)
    {
        RangeBounds bounds = StoreOptions.BoundsOf(parsed);
        KeyRange range = parsed.GetValue(StoreOptions.OptionalKey) is not { } key ? bounds.ToRange()
            : bounds.IsGiven ? throw new ArgumentException("Give either KEY or a range (--prefix, --from, --to).")
            : KeyRange.Key(key);
        return new ChangeQuery(range)
        {
            FromRevision = parsed.GetValue(FromRevision),
            IncludePrevious = parsed.GetValue(Previous),
            ProgressInterval = parsed.GetValue(Progress),
        };
    }

    private static StorePosition PositionIn(SessionToken token, string store) =>
        Array.FindAll(token.Positions.ToArray(), each => each.StoreId == GroupId.FromName(store).Value) is [var only]
            ? only
            : throw new ArgumentException(
                $"--after needs a token with one position in store '{store}'. Give that of a scan or a change there.");

    private static string TextOf(KeyValueChange change) =>
        $"{change.Revision}\t{(change.IsDelete ? "DELETE" : "PUT")}\t{DataText.Row(change.Item)}"
        + (change.Previous is { } previous ? $"\t{DataText.Escape(previous.Value.Span)}" : "");

    private static JsonObject JsonOf(KeyValueChange change, ChangeBatch batch)
    {
        JsonObject json = change.IsDelete
            ? Event("delete", new() { DataText.Property("key", change.Item.Key.Span) }, batch)
            : Event("put", ResultJson.Of(change.Item), batch);
        if (change.Previous is { } previous)
        {
            json["previous"] = ResultJson.Of(previous);
        }

        return json.At(PositionOf(change, batch));
    }

    private static JsonObject Event(string type, JsonObject json, ChangeBatch batch)
    {
        json.Insert(0, "type", type);
        return json.ServedBy(batch.Node, ReadLevel.ConsistentPrefix);
    }
}
