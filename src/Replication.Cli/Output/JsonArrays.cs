using System.Text.Json.Nodes;

namespace Replication.Cli.Output;

/// <summary>Builds JSON arrays without reflection, which the native executable lacks.</summary>
internal static class JsonArrays
{
    public static JsonArray ToJsonArray<T>(this IEnumerable<T> items, Func<T, JsonNode?> convert) =>
        new([.. items.Select(convert)]);

    public static JsonArray ToJsonArray(this IEnumerable<string> items) => items.ToJsonArray(item => item);

    public static JsonArray ToJsonArray(this IEnumerable<int> items) => items.ToJsonArray(item => item);
}
