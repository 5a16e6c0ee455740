using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Transfer;
using Replication.Storage.Files;

namespace Replication.Cli.Transfer;

/// <summary>Saves the items of a divergence report that need a decision, as JSON Lines.</summary>
internal static class DecisionsFile
{
    private const string DefaultName = "decisions.jsonl";

    /// <summary>Gets the file's path. The default one does not match a pattern for the report's name.</summary>
    public static string PathFor(string input, string? chosen)
    {
        if (chosen is not null && Path.Exists(chosen) && !IsReplaceable(chosen))
        {
            throw new NodeException(
                ExitCode.BadSetting, $"--decisions {chosen} exists, and has other content. Choose another name.");
        }

        return chosen ?? (input == "-" ? DefaultName
            : Directory.Exists(input) ? Path.Combine(input, DefaultName)
            : Path.Combine(Path.GetDirectoryName(input) ?? "", $"decisions-{Path.GetFileName(input)}"));
    }

    /// <summary>Tells whether a file has a default name and the content of such a file.</summary>
    public static bool IsOne(string path) =>
        Path.GetFileName(path).StartsWith("decisions", StringComparison.Ordinal) && IsReplaceable(path);

    /// <summary>Replaces the file. Returns why that failed; null if it did not.</summary>
    public static async Task<string?> TryWriteAsync(string path, IEnumerable<NamedImport> imports)
    {
        try
        {
            if (Path.Exists(path) && !IsReplaceable(path))
            {
                return "It exists, and has other content.";
            }

            await using FileStream output =
                PrivateFiles.Open(path, new() { Mode = FileMode.Create, Access = FileAccess.Write });
            foreach ((string store, ReportImport import) in imports)
            {
                await foreach (ItemDecision decision in import.ReadDecisionsAsync(default))
                {
                    string line = ToJson(store, decision).ToJsonLine();
                    await output.WriteAsync(Encoding.UTF8.GetBytes(line + "\n"));
                }
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>Tells whether a file is empty or has decisions. A mistyped name must not destroy a report, which may be
    /// the only copy of its writes.</summary>
    public static bool IsReplaceable(string path)
    {
        try
        {
            using FileStream file = File.OpenRead(path);
            ReadOnlySpan<byte> expected = "{\"reason\":"u8;
            Span<byte> start = stackalloc byte[expected.Length];
            return file.CanSeek && expected.StartsWith(start[..file.ReadAtLeast(start, start.Length, false)]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static JsonObject ToJson(string store, ItemDecision decision)
    {
        SkippedRevision cause = decision.Cause;
        JsonObject json = new()
        {
            { "reason", JsonNamingPolicy.CamelCase.ConvertName($"{cause.Reason}") },
            { "store", store },
            DataText.Property("key", decision.Key.Span),
            Value("lost", decision.Lost),
            Value("current", decision.Current),
            { "revision", cause.Revision },
            { "line", cause.Line },
        };
        if (!cause.Key.IsEmpty)
        {
            json.Add(DataText.Property("conflictKey", cause.Key.Span));
        }

        if (cause.IndexName is { } index)
        {
            json["index"] = index;
        }

        return json;

        static KeyValuePair<string, JsonNode?> Value(string name, ReadOnlyMemory<byte>? value) =>
            value is { } bytes ? DataText.Property(name, bytes.Span) : new(name, null);
    }
}
