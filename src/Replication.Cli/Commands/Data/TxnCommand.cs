using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Transactions;
using Replication.Errors;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Runs a transaction from an argument, a file or standard input.</summary>
internal static class TxnCommand
{
    private static readonly Argument<string?> Text =
        new("TRANSACTION") { Description = TxnParser.Syntax, Arity = ArgumentArity.ZeroOrOne };

    private static readonly Option<string> File = CommandLine.Option(
        "--file", "PATH", "read the transaction from a file (default: standard input)", SettingText.Path);

    public static Command Create() => ClientContext.Define(
        new Command("txn", "Run a transaction. Exits with 13 if a condition fails.") { Text, File }
            .WithDurability().WithPartition(),
        RunAsync);

    /// <summary>Decodes UTF-8, or the encoding of a byte order mark, as Windows PowerShell writes it.</summary>
    internal static string Decode(byte[] bytes)
    {
        string text = BoundedInput.Text(bytes);
        return text.AsSpan().IndexOfAny('\0', '\uFFFD') is >= 0 and int at
            ? throw new FormatException($"Line {text.AsSpan(0, at).Count('\n') + 1} of the transaction is not UTF-8 "
                + @"text. Save it as UTF-8, and write other bytes as \xNN in double quotes.")
            : text;
    }

    private static async Task RunAsync(ClientContext context)
    {
        KeyValueTransaction transaction = new TxnParser(TextOf(context.Arguments)).Parse();
        if (await StoreWriter.CommitAsync(context, transaction) is not { } result)
        {
            return;
        }

        IReadOnlyList<TxnOperation> branch = result.Succeeded ? transaction.ThenOperations : transaction.ElseOperations;
        JsonObject json = ResultJson.Of(result, context.Session);
        json["succeeded"] = result.Succeeded;
        json["results"] =
            new JsonArray([.. branch.Zip(result.Results, (step, own) => new JsonObject().With(step, own))]);
        StringBuilder text = new(result.Succeeded ? "SUCCESS" : "FAILURE");
        foreach (string line in branch.Zip(result.Results, Lines).SelectMany(lines => lines))
        {
            text.AppendLine().Append(line);
        }

        context.Print(text.ToString(), json);
        context.ExitCode = result.Succeeded ? ExitCode.Stopped : ExitCode.ConditionFailed;
    }

    private static string TextOf(ParseResult parsed)
    {
        (string? text, string? path) = (parsed.GetValue(Text), parsed.GetValue(File));
        if (text is not (null or "-"))
        {
            return path is null ? text : throw new ArgumentException("Give either TRANSACTION or --file PATH.");
        }

        if (path is null && !Console.IsInputRedirected)
        {
            Console.Error.WriteLine($"{TxnParser.Syntax}\nType the transaction, then Ctrl+D (Ctrl+Z on Windows).");
        }

        const string Limit = $"the tool reads at most 4 MiB, and {SizeLimits.AnyBatchLimit}. Split the transaction.";
        return Decode(KeyCommands.ReadFile(path ?? "-", "transaction", Limit));
    }

    private static IEnumerable<string> Lines(TxnOperation operation, TxnOperationResult result)
    {
        IEnumerable<string> lines = operation switch
        {
            { Kind: TxnOperationKind.Put } => ["OK"],
            { Kind: TxnOperationKind.SetExpiry } => [result.Count > 0 ? "OK" : "(none)"],
            { Kind: TxnOperationKind.Increment } => [$"{result.Number}"],
            { Kind: TxnOperationKind.Delete or TxnOperationKind.DeleteRange } or { Query.CountOnly: true } =>
                [$"{result.Count}"],
            _ => result.Items.Select(i => DataText.Row(i, operation.Query?.KeysOnly ?? false)).DefaultIfEmpty("(none)"),
        };
        return result.HasMore ? lines.Append("(more)") : lines;
    }
}
