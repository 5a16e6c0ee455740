using System.CommandLine;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Etcd.Importing;
using Replication.Kv.Importing;

namespace Replication.Cli.Transfer;

/// <summary>The forms of <c>import</c> that take no file.</summary>
internal static class EtcdImportCommand
{
    public static Option<bool> Abandon { get; } =
        CommandLine.Flag("--abandon", "discard an unfinished import from etcd");

    public static Option<bool> ShortenLeases { get; } =
        CommandLine.Flag("--shorten-leases", "give etcd's longer leases the longest time to live, 365 days");

    public static async Task RunAsync(ClientContext context, bool isDryRun)
    {
        using EtcdSource source = EtcdSourceOptions.Open(context);
        RemoteKeyValueStore store = await context.OpenStoreAsync();
        using ProgressLine<(ImportStep Step, long Keys, long Total)> progress =
            new(at => $"{(at.Step == ImportStep.Stage ? "Copied" : "Checked")} {at.Keys:N0} of {at.Total:N0} keys");
        EtcdImport import = new(source, store.Import.RunAsync)
        {
            IsDryRun = isDryRun,
            ShortensLeases = context.Arguments.GetValue(ShortenLeases),
            Progress = progress,
        };
        try
        {
            EtcdImportResult result = await import.RunAsync(default);
            progress.Clear();
            Print(context, result, isDryRun);
        }
        catch (ReplicationException e) when (e is not GroupNotFoundException)
        {
            string state = import.HasBegun
                ? "Repeat the command, or run 'import --abandon'. An unfinished import keeps etcd clients out."
                : "Nothing was written.";
            bool isUnknown = import.HasBegun && e is WriteFailedException { Outcome: WriteOutcome.Indeterminate };
            throw new NodeException(isUnknown ? ExitCode.Indeterminate : ExitCode.NotDone, $"{e.Message} {state}", e);
        }
    }

    public static async Task AbandonAsync(ClientContext context)
    {
        RemoteKeyValueStore store = await context.OpenStoreAsync();
        ImportReply reply = default;
        while (reply.Revision == 0)
        {
            reply = await store.Import.RunAsync(new(ImportStep.Abandon, Id: 1, 0, 0), default);
            if (reply.Refusal is not null)
            {
                throw new NodeException(ExitCode.NotDone, reply.Refusal);
            }
        }

        context.Print($"Store '{store.Name}' now has no unfinished import.", new() { ["revision"] = reply.Revision });
    }

    private static void Print(ClientContext context, EtcdImportResult result, bool isDryRun)
    {
        string counts = $"{result.Keys:N0} keys and {result.Leases:N0} leases of revision {result.SourceRevision}";
        string text = result.WasImported ? $"Revision {result.SourceRevision} was already imported. Nothing changed."
            : isDryRun ? $"Would import {counts}."
            : $"Imported and verified {counts}. The store is at revision {result.Revision}.";
        context.Print(
            text + (result.ExpiredKeys == 0 ? "" : $" Skipped {result.ExpiredKeys:N0} keys whose lease has ended."),
            new()
            {
                ["keys"] = result.Keys,
                ["leases"] = result.Leases,
                ["expiredKeys"] = result.ExpiredKeys,
                ["sourceRevision"] = result.SourceRevision,
                ["revision"] = result.Revision,
                ["alreadyImported"] = result.WasImported,
            });
    }
}
