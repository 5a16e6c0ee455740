using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>Deletes a range of keys in one revision or, on request, in steps.</summary>
internal static class RangeDeletion
{
    public static Option<bool> InSteps { get; } =
        CommandLine.Flag("--in-steps", "delete a range of any size, in one revision per 1,000 keys");

    public static async Task RunAsync(ClientContext context, KeyRange range, int? limit)
    {
        if (context.Arguments.GetValue(InSteps))
        {
            await (limit is null && !StoreWriter.IsTentative(context)
                ? DeleteInStepsAsync(context, range)
                : throw new ArgumentException("--in-steps cannot be combined with --limit or a tentative write."));
            return;
        }

        if (await context.OpenWholeStoreAsync() is { } whole && whole.PartitionsOf(range).Length > 1)
        {
            throw new ArgumentException(
                $"The range spans the partitions of store '{whole.Name}', so it cannot be deleted atomically. Add "
                + "--in-steps, or choose one with --partition.");
        }

        try
        {
            await StoreWriter.WriteAsync(
                context, TxnOperation.DeleteRange(range, limit ?? int.MaxValue), result => $"{result.Count}");
        }
        catch (KeyValueStoreException e) when (e.Error == StoreError.TransactionTooLarge)
        {
            throw new NodeException(ExitCode.NotDone, $"{e.Message} To delete any amount, add --in-steps.", e);
        }
    }

    private static async Task DeleteInStepsAsync(ClientContext context, KeyRange range)
    {
        IKeyValueStore[] stores = await context.OpenWholeStoreAsync() is { } whole
            ? [.. whole.PartitionsOf(range).Select(index => whole.Partitions[index])]
            : [await context.OpenPartitionAsync()];
        long deleted = 0;
        using ProgressLine<long> progress = new(count => $"Deleted {deleted + count:N0} keys");
        try
        {
            JsonObject json = [];
            WriteDurability? lowest = null;
            SessionTokens session = context.Session;
            foreach (IKeyValueStore store in stores)
            {
                (long count, TransactionResult last) =
                    await store.RunDeleteStepsAsync(range, StoreWriter.OptionsOf(context), progress, default);
                deleted += count;
                progress.Report(0);

                // A step that the standby has confirmed covers the earlier ones of its partition.
                lowest = lowest is { Link: null } ? lowest : last.Durability;
                json = ResultJson.Of(last with { Durability = lowest.Value }, session);
                session = session.With(last.Position);
            }

            progress.Clear();
            StoreWriter.ReportDurability(context, lowest.GetValueOrDefault());
            if (stores.Length > 1)
            {
                json.Remove("revision");
                json.Remove("timestamp");
            }

            json["deleted"] = deleted;
            json["hasMore"] = false;
            context.Print($"{deleted}", json);
        }
        catch (ReplicationException) when (deleted + progress.Latest > 0)
        {
            await Console.Error.WriteLineAsync(
                $"Stopped after deleting at least {deleted + progress.Latest:N0} keys. Run the command again to "
                + "finish.");
            throw;
        }
    }
}
