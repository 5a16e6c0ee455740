using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>A union is stored as the JSON of its case, without a wrapper. This finds that case.</summary>
internal static class UnionCases
{
    extension(JsonShape shape)
    {
        public IEnumerable<JsonShape> Cases => shape.Kind == JsonTypeInfoKind.Union
            ? shape.Info!.UnionCases.Select(each => shape.Model.ShapeOf(each.CaseType))
            : [];

        /// <summary>Replaces a union by its case, which is opaque if unknown. Other values stay as they are.</summary>
        /// <param name="json">The JSON of the value.</param>
        /// <param name="instance">The value, or null to go by the JSON.</param>
        public (JsonShape Shape, object? Instance) Unwrap(JsonElement json, object? instance = null)
        {
            if (shape.Kind != JsonTypeInfoKind.Union)
            {
                return (shape, instance);
            }

            (Type? type, object? value) =
                instance is null ? (Classify(shape, json), null) : shape.Info!.UnionDeconstructor!(instance);
            return type is null ? (shape.Model.Opaque, null) : shape.Model.ShapeOf(type).Unwrap(json, value);
        }
    }

    private static Type? Classify(JsonShape union, JsonElement json)
    {
        if (!json.IsContainer())
        {
            return null;
        }

        if (union.Info!.TypeClassifier is not { } classify)
        {
            JsonShape[] fitting = [.. union.Cases.Where(each => json.ValueKind == JsonValueKind.Array
                ? each.Kind == JsonTypeInfoKind.Enumerable
                : each.Kind is JsonTypeInfoKind.Object or JsonTypeInfoKind.Dictionary)];
            return fitting is [JsonShape only] ? only.Type : null;
        }

        // The serializer reports an error when it reads the value.
        return Attempt.OrDefault(() =>
        {
            Utf8JsonReader reader = new(JsonMarshal.GetRawUtf8Value(json), new()
            {
                AllowTrailingCommas = true,
                CommentHandling = JsonCommentHandling.Skip,
                MaxDepth = union.Model.Options.MaxDepth,
            });
            reader.Read();
            return classify(ref reader);
        });
    }
}
