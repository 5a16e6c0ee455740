using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Holds a lock or leads an election, until a signal or for as long as a program runs.</summary>
internal static class LockCommands
{
    private static readonly Argument<string> Name = new("NAME") { Description = "the name that all contenders use" };

    private static readonly Argument<string?> Value = new("VALUE")
    {
        Description = "what to publish as the leader, such as an address; omit it to print the leader",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Argument<string[]> Program =
        new("COMMAND") { Description = "after --: a program to run, with REPLICATION_FENCING_TOKEN set" };

    private static readonly Option<TimeSpan?> Ttl = CommandLine.Option<TimeSpan?>(
        "--ttl", "DURATION", "how long a crashed holder blocks the others (15s)", text => StoreText.Ttl(text));

    private static readonly Option<TimeSpan?> Wait = CommandLine.Option<TimeSpan?>(
        "--wait", "DURATION", "exit with 13 if the lock stays busy for this long; may be 0 (default: no limit)",
        text => Quantities.Duration(text) is { Ticks: >= 0 } wait ? wait : throw new FormatException("it is negative"));

    private static readonly Option<bool> Follow = CommandLine.Flag("--follow", "without VALUE: print each new leader");

    private static readonly Option<bool> IgnoreChildren =
        CommandLine.Flag("--ignore-children", "release when the program ends, even if its children still run");

    public static Command Lock() => ClientContext.Define(
        new Command("lock", "Hold a lock until Ctrl+C, or while a program runs.")
        {
            Name, Program, Ttl, Wait, IgnoreChildren, PartitionOptions.Number, PartitionOptions.Key,
        },
        context => HoldAsync(context, "Lock", (store, name, ttl, stop) =>
            store.TryAcquireLockAsync(name, context.Arguments.GetValue(Wait) ?? Timeout.InfiniteTimeSpan, ttl, stop)));

    public static Command Elect() => ClientContext.Define(
        new Command("elect", "Campaign in an election, or print its leader.")
        {
            Name, Value, Program, Ttl, Follow, IgnoreChildren, PartitionOptions.Number, PartitionOptions.Key,
        },
        ElectAsync);

    private static Task ElectAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        if (parsed.GetValue(Value) is not { } value)
        {
            return OutputPipe.WhileOpenAsync(stop => ObserveAsync(context, stop));
        }

        // In "elect NAME -- sudo reboot", the parser takes "sudo" for the value.
        int afterDashes = parsed.Tokens.SkipWhile(token => token.Value != "--").Skip(1).Count();
        return parsed.GetValue(Follow) || afterDashes > (parsed.GetValue(Program) ?? []).Length
            ? throw new ArgumentException("Use either 'elect NAME VALUE [-- COMMAND]' or 'elect NAME [--follow]'.")
            : HoldAsync(
                context, "Leadership of",
                async (store, name, ttl, stop) => await store.CampaignAsync(name, value, ttl, stop));
    }

    private static async Task HoldAsync(
        ClientContext context, string kind,
        Func<IKeyValueStore, string, TimeSpan?, CancellationToken, Task<LockHandle?>> acquire)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        IKeyValueStore store = await context.OpenStoreOfKeyAsync(name);
        using StopSignals signals = new();
        try
        {
            await using LockHandle held = await Terminal.WithProgressAsync(
                    $"Waiting for '{name}'", acquire(store, name, context.Arguments.GetValue(Ttl), signals.Requested))
                ?? throw new NodeException(
                    ExitCode.ConditionFailed, $"{kind} '{name}' is busy and was not acquired within --wait.");
            signals.Requested.ThrowIfCancellationRequested();
            await UseAsync(context, held, signals.Requested);
            if (held.Lost.IsCancellationRequested)
            {
                throw new NodeException(ExitCode.Lost,
                    $"{kind} '{name}' was lost: it was revoked or deleted, or could not be renewed within --ttl.");
            }
        }
        catch (OperationCanceledException) when (signals.Requested.IsCancellationRequested)
        {
            throw new NodeException(
                ExitCode.ConditionFailed, $"{kind} '{name}' was not acquired before {signals.Name}.");
        }
    }

    private static async Task UseAsync(ClientContext context, LockHandle held, CancellationToken stop)
    {
        if (context.Arguments.GetValue(Program) is [string program, .. string[] arguments])
        {
            ProcessStartInfo start = new(program, arguments);
            start.Environment["REPLICATION_FENCING_TOKEN"] = $"{held.FencingToken}";
            start.Environment["REPLICATION_LOCK_KEY"] = held.Key;
            start.Environment["REPLICATION_LEASE"] = $"{held.LeaseId}";
            Orphans? orphans = context.Arguments.GetValue(IgnoreChildren) ? null : Orphans.TryAdopt();
            context.ExitCode = (ExitCode)await GuardedProcess.RunAsync(start, orphans, stop, held.Lost);
            return;
        }

        JsonObject json = JsonOf(held.FencingToken);
        (json["key"], json["lease"]) = (held.Key, $"{held.LeaseId}");
        context.Print($"{held.FencingToken}", json);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stop, held.Lost);
        await RunCommand.UntilAsync(ended.Token);
    }

    private static async Task ObserveAsync(ClientContext context, CancellationToken stop)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        IKeyValueStore store = await context.OpenStoreOfKeyAsync(name);
        if (!context.Arguments.GetValue(Follow))
        {
            Print(context, await store.GetLeaderAsync(name, stop)
                ?? throw new NodeException(ExitCode.KeyNotFound, $"Election '{name}' has no leader."));
            return;
        }

        await foreach (ElectionLeader? leader in store.ObserveLeaderAsync(name, stop))
        {
            Print(context, leader);
        }
    }

    private static void Print(ClientContext context, ElectionLeader? leader)
    {
        JsonObject json = leader is null ? [] : JsonOf(leader.FencingToken);
        json["leader"] = leader?.Value;
        context.Print(leader is null ? "(none)" : $"{leader.FencingToken}\t{DataText.Printable(leader.Value)}", json);
    }

    private static JsonObject JsonOf(FencingToken token) =>
        new() { ["fencingToken"] = $"{token}", ["epoch"] = token.Epoch, ["revision"] = token.Revision };
}
