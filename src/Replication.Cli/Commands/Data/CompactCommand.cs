using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>Discards a store's older history.</summary>
internal static class CompactCommand
{
    private const string Meaning = "the oldest revision to keep";

    private static readonly Argument<long?> Revision =
        CommandLine.Argument<long?>("REVISION", Meaning, text => StoreText.Positive(text), isOptional: true);

    private static readonly Option<long?> RevisionOption =
        CommandLine.Option<long?>("--revision", "NUMBER", "the same as REVISION", text => StoreText.Positive(text));

    public static Command Create() => ClientContext.Define(
        new Command("compact", "Discard the history before a revision.") { Revision, RevisionOption }.WithPartition(),
        async context =>
        {
            long revision = (context.Arguments.GetValue(Revision), context.Arguments.GetValue(RevisionOption)) switch
            {
                (long given, null) => given,
                (null, long given) => given,
                _ => throw new ArgumentException($"Give {Meaning} once, as in 'replication compact 42'."),
            };
            IKeyValueStore store = await context.OpenPartitionAsync();
            await store.CompactAsync(revision);
            context.Print("OK", new JsonObject { ["outcome"] = "committed", ["revision"] = revision });
        });
}
