using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>The commands for leases.</summary>
internal static class LeaseCommands
{
    private static readonly Argument<TimeSpan> Ttl =
        CommandLine.Argument("TTL", "the time to live, such as 30s", StoreText.Ttl);

    private static readonly Argument<long> Id = CommandLine.Argument("ID", "the lease id", StoreText.Positive);
    private static readonly Option<bool> Once = CommandLine.Flag("--once", "renew once and exit");

    public static Command Create() => new("lease", "Grant, renew, revoke, show or list leases.")
    {
        ClientContext.Define(
            new Command("grant", "Create a lease and print its id.") { Ttl }.WithPartition(), GrantAsync),
        ClientContext.Define(
            new("keep-alive", "Renew a lease until Ctrl+C.") { Id, Once },
            context => OutputPipe.WhileOpenAsync(stop => KeepAliveAsync(context, stop))),
        ClientContext.Define(new("revoke", "End a lease and delete its keys.") { Id }, RevokeAsync),
        ClientContext.Define(new("show", "Print the time that a lease has left.") { Id }, ShowAsync),
        ExpiryCommands.ListLeases(),
    };

    private static async Task GrantAsync(ClientContext context)
    {
        IKeyValueStore store = await context.OpenPartitionAsync();
        LeaseInfo lease = await store.GrantLeaseAsync(context.Arguments.GetValue(Ttl));
        context.Print($"{lease.Id}", JsonOf(lease));
    }

    private static async Task KeepAliveAsync(ClientContext context, CancellationToken stop)
    {
        IKeyValueStore store = await OpenAsync(context);
        long id = context.Arguments.GetValue(Id);
        if (context.Arguments.GetValue(Once))
        {
            Print(context, await store.KeepAliveAsync(id, stop) ?? throw NotFound(context));
            return;
        }

        await new KeepAliveLoop(store, id, lease => Print(context, lease)).RunAsync(stop);
        throw NotFound(context);
    }

    private static async Task RevokeAsync(ClientContext context)
    {
        IKeyValueStore store = await OpenAsync(context);
        long id = context.Arguments.GetValue(Id);
        if (!await store.RevokeLeaseAsync(id))
        {
            throw NotFound(context);
        }

        context.Print("OK", new JsonObject { ["outcome"] = "committed", ["lease"] = $"{id}" });
    }

    private static async Task ShowAsync(ClientContext context)
    {
        IKeyValueStore store = await OpenAsync(context);
        Print(context, await store.GetLeaseAsync(context.Arguments.GetValue(Id)) ?? throw NotFound(context));
    }

    private static Task<IKeyValueStore> OpenAsync(ClientContext context) =>
        context.OpenPartitionAsync(whole => whole.PartitionForLease(context.Arguments.GetValue(Id)));

    private static void Print(ClientContext context, LeaseInfo lease) => context.Print(
        $"Lease {lease.Id} has {ExpiryCommands.Describe(lease)}.", JsonOf(lease));

    public static JsonObject JsonOf(LeaseInfo lease) => new()
    {
        ["lease"] = $"{lease.Id}",
        ["ttlMs"] = (long)lease.Ttl.TotalMilliseconds,
        ["remainingMs"] = (long)lease.Remaining.TotalMilliseconds,
        ["expiresAt"] = lease.ExpiresAt?.UtcDateTime,
    };

    private static NodeException NotFound(ClientContext context) => new(
        ExitCode.KeyNotFound,
        $"Lease {context.Arguments.GetValue(Id)} was not found. It has expired, was revoked, or is of another store.");
}
