using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>The commands that show and change when keys expire.</summary>
internal static class ExpiryCommands
{
    private static readonly Option<bool> Never = CommandLine.Flag("--never", "make the key permanent");

    public static Command Ttl() =>
        ClientContext.Define(new Command("ttl", "Print when a key expires.") { KeyCommands.Key }, ShowAsync);

    public static Command Expire() => ClientContext.Define(
        new Command("expire", "Change when a key expires.") { KeyCommands.Key }
            .With(KeyCommands.Ttl, KeyCommands.Expires, Never).WithDurability(),
        ChangeAsync);

    public static Command ListLeases() => ClientContext.Define(
        new Command("list", "Print each lease with its time left, its number of keys and its first key.")
            .WithPartition(),
        context => OutputPipe.WhileOpenAsync(stop => ListAsync(context, stop)));

    public static string Describe(LeaseInfo lease) => lease.ExpiresAt is { } deadline
        ? $"{lease.Remaining.TotalSeconds:0.#}s left, until {deadline.UtcDateTime:s}Z"
        : $"{lease.Remaining.TotalSeconds:0.#}s of {lease.Ttl.TotalSeconds}s left";

    private static async Task ShowAsync(ClientContext context)
    {
        string key = context.Arguments.GetRequiredValue(KeyCommands.Key);
        IKeyValueStore store = await context.OpenStoreOfKeyAsync(key);
        (string text, JsonObject json) = await store.GetExpiryAsync(key) switch
        {
            { Lease: { } lease } => (Describe(lease), LeaseCommands.JsonOf(lease)),
            { Found: true } => ("never", new JsonObject { ["remainingMs"] = null }),
            _ => throw NotFound(key),
        };
        context.Print(text, json);
    }

    private static Task ChangeAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        string key = parsed.GetRequiredValue(KeyCommands.Key);
        TxnOperation change =
            (parsed.GetValue(KeyCommands.Ttl), parsed.GetValue(KeyCommands.Expires), parsed.GetValue(Never)) switch
            {
                ({ } ttl, null, false) => TxnOperation.ExpireAfter(key, ttl),
                (null, { } deadline, false) => TxnOperation.ExpireAt(key, deadline),
                (null, null, true) => TxnOperation.Persist(key),
                _ => throw new ArgumentException("Give one of --ttl DURATION, --expires TIME and --never."),
            };
        return StoreWriter.WriteAsync(context, change, result => result.Count > 0 ? "OK" : throw NotFound(key));
    }

    private static async Task ListAsync(ClientContext context, CancellationToken stop)
    {
        PartitionedStore? whole = await context.OpenWholeStoreAsync();
        foreach (IKeyValueStore store in whole?.Partitions ?? [await context.OpenPartitionAsync()])
        {
            await ListAsync(context, store, stop);
        }
    }

    private static async Task ListAsync(ClientContext context, IKeyValueStore store, CancellationToken stop)
    {
        for (long after = 0; await store.ListLeasesAsync(after, stop) is [.., var last] page; after = last.Lease.Id)
        {
            foreach ((LeaseInfo lease, long keys, ReadOnlyMemory<byte> firstKey) in page)
            {
                string key = DataText.Escape(firstKey.Span);
                JsonObject json = LeaseCommands.JsonOf(lease);
                json["keyCount"] = keys;
                json.Add(DataText.Property("firstKey", firstKey.Span));
                context.Print($"{lease.Id}\t{Describe(lease)}\t{keys}\t{key}", json);
            }
        }
    }

    private static NodeException NotFound(string key) =>
        new(ExitCode.KeyNotFound, $"Key '{DataText.Printable(key)}' was not found.");
}
