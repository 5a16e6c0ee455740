using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;

namespace Replication.Cli.Commands;

/// <summary>Restores and deletes the copies that a standby keeps of deleted stores and logs.</summary>
internal static class KeptCopyCommands
{
    private static readonly Argument<string> Copy = new("COPY")
    {
        Description = "the kept copy, as 'standby status' lists it",
    };

    private static readonly Argument<string> Name = new("NAME") { Description = "a name that neither cluster uses" };

    public static Command Restore() => StandbyCommands.Define(
        new("restore", "Open the kept copy of a deleted store or log under a name.") { Copy, Name }, RestoreAsync);

    /// <summary>Does what <c>store delete</c> means for a kept copy, which the list of stores lacks.</summary>
    public static async Task DeleteAsync(ClientContext context, string name)
    {
        StandbyStatus status = await context.Client.Standby.GetStatusAsync();
        KeptCopy copy = status.KeptCopies.FirstOrDefault(each => each.Name == name) ?? throw new NodeException(
            ExitCode.KeyNotFound, $"There is no kept copy '{name}'. See 'replication standby status'.");
        Confirmation.Require(
            context.Arguments,
            $"This permanently deletes what may be the last copy of '{copy.Store}'"
            + (copy.KeptUntil is null ? ", and its divergence reports." : "."));
        await context.Client.WaitAsync("Deleting", context.Client.DeleteStoreAsync(name));
        context.Print(
            $"The kept copy '{name}' is deleted.",
            new JsonObject { ["name"] = name, ["kind"] = StandbyText.NameOf(copy.Kind) });
    }

    private static async Task RestoreAsync(ClientContext context, StandbyCluster standby)
    {
        string copy = context.Arguments.GetRequiredValue(Copy);
        string name = context.Arguments.GetRequiredValue(Name);
        await StandbyCommands.WaitAsync(context, "Restoring", standby.RestoreAsync(copy, name));
        StandbyStatus status = await standby.GetStatusAsync();
        string next = status.Peer is null ? ""
            : status.Role == GeoRole.Primary
                ? $" It is excluded. To copy it to the standby, run 'standby update --include {name}'."
            : " It is excluded, and only here. To bring it to the primary, 'export' it here and 'import' it there.";
        StandbyCommands.Print(
            context,
            [$"'{name}' has the data of '{copy}', and accepts writes.{next}"],
            new JsonObject { ["outcome"] = "restored", ["name"] = name });
    }
}
