using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Indexing;

namespace Replication.Cli.Commands;

/// <summary>Prints indexes, and the items that make them invalid.</summary>
internal static class IndexText
{
    private static readonly string[] StateHeaders =
        ["State", "Enforced", "Duplicates", "Oversized", "Unreadable", "Outdated"];

    public static void WriteList(ClientContext context, ClusterIndex[] indexes)
    {
        if (context.IsJson)
        {
            Array.ForEach(indexes, index => Console.WriteLine(JsonOf(index).ToJsonLine()));
            return;
        }

        Terminal.WriteTable(
            ["Name", "Prefix", "Id", "Version", "Members", "Unique", .. StateHeaders], indexes.Select(RowOf));
    }

    public static void WriteDetails(ClientContext context, ClusterIndex index)
    {
        WriteList(context, [index]);
        if (!context.IsJson && index.Parts[0].Partition is not null)
        {
            Terminal.WriteTable(["Partition", .. StateHeaders], index.Parts.Select(RowOf));
        }
    }

    public static void WriteProblem(ClientContext context, IndexDefinition index, int? partition, KeyValueItem item)
    {
        IndexedKind kind = IndexEncoding.Encode(index, item.Value.Span, stackalloc byte[IndexEncoding.MaxBytes]).Kind;
        (string problem, byte[][] values) =
            kind == IndexedKind.Complete ? ("duplicate", ValuesOf(index, item)) : (NameOf(kind), []);
        JsonObject json = new()
        {
            { "problem", problem },
            { "id", index.Id },
            DataText.Property("key", item.Key.Span),
            { "values", values.Select(value => Encoding.UTF8.GetString(value)).ToJsonArray() },
        };
        IEnumerable<string> cells = values.Prepend(item.Key.ToArray()).Select(cell => DataText.Escape(cell));
        context.Print(string.Join('\t', cells.Prepend(problem)), json.In(partition));
    }

    private static byte[][] ValuesOf(IndexDefinition index, KeyValueItem item)
    {
        var tokens = new JsonToken[index.Members.Count];
        _ = JsonMembers.TryFind(index, item.Value.Span, tokens);
        return Array.ConvertAll(
            tokens, token => JsonText.Unescape(item.Value.Span.Slice(token.Start, token.Length)).ToArray());
    }

    private static string NameOf(Enum value) => JsonNamingPolicy.CamelCase.ConvertName($"{value}");

    private static string YesOrNo(bool value) => value ? "yes" : "no";

    private static string StateOf(ClusterIndex index) =>
        index is { IsPartial: true, Total.State: not IndexState.Invalid } ? "partial" : NameOf(index.Total.State);

    private static string StateOf(IndexPart part) => part.Info is { } info ? NameOf(info.State) : "missing";

    private static string TextOf(IndexMember member) =>
        $"{member.Path}:{NameOf(member.Type)}{(member.IgnoreCase ? ":ignore-case" : "")}";

    private static string[] RowOf(ClusterIndex index) =>
    [
        index.Definition.Name, index.Definition.Prefix, index.Definition.Id, $"{index.Definition.Version}",
        string.Join(',', index.Definition.Members.Select(TextOf)), YesOrNo(index.Definition.IsUnique),
        .. CellsOf(StateOf(index), index.Total),
    ];

    private static string[] RowOf(IndexPart part) => [$"{part.Partition}", .. CellsOf(StateOf(part), part.Info)];

    // After the build, the number of keys that it read would pass for the size of the index.
    private static string[] CellsOf(string state, IndexInfo? info) =>
    [
        info is { State: IndexState.Building } ? $"{state} ({info.ScannedKeys} keys read)" : state,
        YesOrNo(info?.IsEnforced == true), $"{info?.DuplicateValues ?? 0}",
        $"{info?.OversizedItems ?? 0}", $"{info?.UnreadableItems ?? 0}", $"{info?.OutdatedItems ?? 0}",
    ];

    private static JsonObject JsonOf(ClusterIndex index)
    {
        JsonObject json = new()
        {
            ["name"] = index.Definition.Name,
            ["prefix"] = index.Definition.Prefix,
            ["id"] = index.Definition.Id,
            ["version"] = index.Definition.Version,
            ["members"] = index.Definition.Members.ToJsonArray(member => new JsonObject
            {
                ["path"] = member.Path,
                ["type"] = NameOf(member.Type),
                ["ignoreCase"] = member.IgnoreCase,
            }),
            ["unique"] = index.Definition.IsUnique,
        };
        AddState(json, StateOf(index), index.Total);
        if (index.Parts[0].Partition is not null)
        {
            json["partitions"] = index.Parts.ToJsonArray(
                part => AddState(new() { ["partition"] = part.Partition }, StateOf(part), part.Info));
        }

        return json;
    }

    private static JsonObject AddState(JsonObject json, string state, IndexInfo? info)
    {
        json["state"] = state;
        json["enforced"] = info?.IsEnforced == true;
        json["scannedKeys"] = info?.ScannedKeys ?? 0;
        json["duplicateValues"] = info?.DuplicateValues ?? 0;
        json["oversizedItems"] = info?.OversizedItems ?? 0;
        json["unreadableItems"] = info?.UnreadableItems ?? 0;
        json["outdatedItems"] = info?.OutdatedItems ?? 0;
        return json;
    }
}
