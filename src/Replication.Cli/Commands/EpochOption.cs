using System.CommandLine;
using Replication.Geo;
using Replication.Patterns.Partitioning;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cli.Commands;

/// <summary>The <c>--epoch</c> option of the commands that start a new history.</summary>
internal static class EpochOption
{
    public static Option<int?> Option { get; } = CommandLine.Number(
        "--epoch", "the lowest epoch of later fencing tokens (default: above every known one)", EpochFloors.Max);

    /// <summary>Gets the warning of a promotion, or nothing if an epoch is given.</summary>
    public static string WarningFor(ParseResult parsed) => parsed.GetValue(Option) is not null ? ""
        : "If another cluster was promoted or recovered since this one last heard from it, fencing tokens can go "
            + "back: give a higher --epoch. ";

    public static void WarnAfterRestore(int? epoch)
    {
        if (epoch is null)
        {
            Console.Error.WriteLine(
                "A backup cannot know of a later failover, recovery, restore or new store. If there was one, fencing "
                + "tokens can go back: restore with a higher --epoch, or run 'replication store raise-epoch'.");
        }
    }

    /// <summary>Raises a group's epoch if the option is given.</summary>
    public static async Task ApplyAsync(ClientContext context, GroupLinks links)
    {
        if (context.Arguments.GetValue(Option) is int epoch)
        {
            await Console.Error.WriteLineAsync(Describe(await RaiseAsync(links, epoch)));
        }
    }

    /// <summary>Raises the epoch of a store, with all its partitions, if the option is given.</summary>
    public static async Task ApplyToStoreAsync(ClientContext context, string name)
    {
        if (context.Arguments.GetValue(Option) is int epoch)
        {
            await Console.Error.WriteLineAsync(Describe(await RaiseStoreAsync(context, name, epoch)));
        }
    }

    public static Command CreateCommand(Argument<string> name) => ClientContext.Define(
        new("raise-epoch", "Raise the epoch of a store's later fencing tokens. Ends held locks.") { name, Option },
        async context =>
        {
            int wanted = context.Arguments.GetValue(Option)
                ?? throw new ArgumentException("Give --epoch, above that of every fencing token issued so far.");
            int epoch = await RaiseStoreAsync(context, context.Arguments.GetRequiredValue(name), wanted);
            context.Print(Describe(epoch), new() { ["epoch"] = epoch });
        },
        hasStore: false);

    private static string Describe(int epoch) => $"Later fencing tokens of this cluster have epoch {epoch} or above.";

    private static async Task<int> RaiseStoreAsync(ClientContext context, string name, int epoch)
    {
        int? partitions = await context.Client.GetPartitionCountAsync(name, CancellationToken.None);
        int[] epochs = await PartitionCalls.EachAsync<string, int>(
            partitions is int count ? PartitionName.GroupsOf(name, count) : [name],
            (group, _) => new(RaiseAsync(context.Client.Links(group), epoch)), CancellationToken.None);
        return epochs.Min();
    }

    private static async Task<int> RaiseAsync(GroupLinks links, int epoch)
    {
        try
        {
            return await links.RaiseEpochAsync(epoch);
        }
        catch (LinkException e)
        {
            throw new NodeException(ExitCode.NotDone, $"The new epoch was not confirmed. {e.Message}", e);
        }
    }
}
