using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Transfer;

namespace Replication.Cli.Commands;

/// <summary>Sends a command's write with its <c>--durability</c> and <c>--session</c>.</summary>
internal static class StoreWriter
{
    private static readonly Option<Durability> Level = CommandLine.Option(
        "--durability", "LEVEL",
        "quorum (default), all, regions:N, regions:NAME,NAME, geo:LINK[,FALLBACK] or tentative", ParseDurability);

    public static Command WithDurability(this Command command) => command.With(Level, StoreOptions.Session);

    /// <summary>Sends a put or a delete of one key and prints the result.</summary>
    public static async Task WriteAsync(ClientContext context, TxnOperation write)
    {
        if (write.Ttl is not null || write.ExpiresAt is not null || write.LeaseId != 0
            || context.Arguments.GetValue(Level).IsTentative)
        {
            await WriteAsync(context, write, _ => "OK");
            return;
        }

        // Unlike transactions, batches need no revisions, which a store with a custom engine lacks.
        KeyValueBatch batch = new();
        _ = write.Kind == TxnOperationKind.Put ? batch.Put(write.Key, write.Value) : batch.Delete(write.Key);
        IKeyValueStore store = await context.OpenStoreOfKeyAsync(write.Key);
        await CheckIndexedValuesAsync(context, store, [write]);
        KeyValueWriteResult result =
            await context.Client.WaitAsync("Writing", store.TryCommitBatchAsync(batch, OptionsOf(context)).AsTask());
        KeyCommands.RequireCommitted(result.Outcome, result.Reason, result.Detail);
        ReportDurability(context, result.Durability);
        context.Print("OK", ResultJson.Of(result, context.Session));
    }

    /// <summary>Sends one operation as a transaction and prints the result.</summary>
    public static async Task WriteAsync(
        ClientContext context, TxnOperation write, Func<TxnOperationResult, string> describe)
    {
        if (await CommitAsync(context, new KeyValueTransaction().Then(write)) is { Results: [var own] } result)
        {
            context.Print(describe(own), ResultJson.Of(result, context.Session).With(write, own));
            if (own.HasMore)
            {
                await Console.Error.WriteLineAsync("More keys remain. Run the command again to delete them.");
            }
        }
    }

    /// <summary>Returns a committed result. A tentative write has none: this prints its id and returns null.</summary>
    public static async Task<TransactionResult?> CommitAsync(ClientContext context, KeyValueTransaction transaction)
    {
        bool isTentative = context.Arguments.GetValue(Level).IsTentative;
        if (isTentative && !context.Session.IsEmpty)
        {
            throw new ArgumentException("A tentative write cannot be part of a session. Omit --session.");
        }

        IKeyValueStore store = await context.OpenPartitionAsync(whole => whole.PartitionForTransaction(transaction));
        await CheckIndexedValuesAsync(context, store, transaction.Operations);
        if (isTentative)
        {
            string id = $"{await store.WriteTentativeAsync(transaction)}";
            context.Print(id, new JsonObject { ["outcome"] = "tentative", ["id"] = id });
            return null;
        }

        TransactionResult result =
            await context.Client.WaitAsync("Writing", store.TryCommitAsync(transaction, OptionsOf(context)).AsTask());
        KeyCommands.RequireCommitted(result.Outcome, result.Reason, result.Detail);
        ReportDurability(context, result.Durability);
        return result;
    }

    public static void ReportDurability(ClientContext context, WriteDurability reached) =>
        context.ReportDurability(context.Arguments.GetValue(Level).Copies, reached);

    public static bool IsTentative(ClientContext context) => context.Arguments.GetValue(Level).IsTentative;

    public static CommitOptions OptionsOf(ClientContext context) => new()
    {
        Durability = context.Arguments.GetValue(Level).Copies,
        Session = context.Session.IsEmpty ? null : context.Session.For(context.StoreName ?? "kv"),
    };

    // It asks the store only if a value is not a JSON object. Both branches count, whichever would run.
    private static async Task CheckIndexedValuesAsync(
        ClientContext context, IKeyValueStore store, IEnumerable<TxnOperation> operations)
    {
        IndexedPrefixes? indexed = null;
        foreach (TxnOperation write in operations)
        {
            bool isIncrement = write.Kind == TxnOperationKind.Increment;
            bool isFlawed = write.Kind == TxnOperationKind.Put && IndexedPrefixes.FlawOf(write.Value.Span) is not null;
            if (!isIncrement && !isFlawed)
            {
                continue;
            }

            indexed ??= await context.Client.WaitAsync("Writing", IndexedPrefixes.ReadAsync(store, default));
            if (indexed.FindRefusal(write.Key.Span, isIncrement ? "0"u8 : write.Value.Span) is (_, string problem))
            {
                throw new NodeException(ExitCode.BadSetting, $"{problem} Nothing was written. " + (isIncrement
                    ? "Keep counters under another prefix."
                    : "Correct the value. If your shell removes its quotes, use --file."));
            }
        }
    }

    private static Durability ParseDurability(string text) =>
        text.Trim().Equals("tentative", StringComparison.OrdinalIgnoreCase)
            ? new(default, IsTentative: true)
            : new(WriteDurability.Parse(text), IsTentative: false);

    private readonly record struct Durability(WriteDurability Copies, bool IsTentative);
}
