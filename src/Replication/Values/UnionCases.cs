using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>A union is stored as the JSON of its case, without a wrapper. This finds and checks that case.</summary>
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

    /// <summary>Refuses a value with a union that would not be read as the case that it has. The serializer writes any
    /// case, even one that it cannot tell from another.</summary>
    /// <exception cref="NotSupportedException">A case would be lost.</exception>
    public static void Check(JsonPart part)
    {
        if (part.Declared is { Kind: JsonTypeInfoKind.Union } union)
        {
            JsonShape read = union.Unwrap(part.Json, Read(union, part.Json)).Shape;
            if (part.Instance is not null && read != part.Shape)
            {
                throw new NotSupportedException(
                    $"The {part.Shape.Type.Name} in the union {union.Type.Name} would be read back as "
                    + $"{read.Type.Name}. Make the cases differ in their JSON, or correct the union's classifier.");
            }
        }

        foreach (JsonPart inner in part.Shape.IsLeaf ? [] : part.Shape.PartsOf(part.Json, part.Instance))
        {
            if (inner.Member?.IsState != false)
            {
                Check(inner);
            }
        }
    }

    private static object? Read(JsonShape union, JsonElement json)
    {
        try
        {
            return JsonContract.Of(union.Info!).Read<object>(JsonMarshal.GetRawUtf8Value(json).ToArray());
        }
        catch (JsonException error)
        {
            throw new NotSupportedException(
                $"The union {union.Type.Name} could not be read back. Two object cases need a classifier, set with "
                + "[JsonUnion]. A number beside a string needs [JsonNumberHandling(JsonNumberHandling.Strict)] on the "
                + $"union. {error.Message}",
                error);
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

        try
        {
            Utf8JsonReader reader = new(JsonMarshal.GetRawUtf8Value(json), new()
            {
                AllowTrailingCommas = true,
                CommentHandling = JsonCommentHandling.Skip,
                MaxDepth = union.Model.Options.MaxDepth,
            });
            reader.Read();
            return classify(ref reader);
        }
        catch (JsonException)
        {
            // The serializer reports it when it reads the value.
            return null;
        }
    }
}
