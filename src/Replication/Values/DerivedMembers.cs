using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>The serializer writes only the members of a value's declared type. This adds those of its actual type, or
/// refuses the value where they could not come back.</summary>
internal sealed class DerivedMembers
{
    private const int MaxDepth = 64;

    private readonly JsonEdits _edits;
    private readonly int _depth;

    private DerivedMembers(byte[] json, int depth) => (_edits, _depth) = (new(json), depth);

    /// <summary>Completes the JSON of a value.</summary>
    /// <param name="json">What the serializer wrote.</param>
    /// <param name="value">The value.</param>
    /// <param name="shape">Its declared shape.</param>
    /// <param name="use">Who will read it.</param>
    /// <param name="except">A shape whose members are complete already.</param>
    /// <param name="depth">How many derived values enclose this one.</param>
    public static byte[] Complete(
        byte[] json, object? value, JsonShape shape, ValueUse use, JsonShape? except = null, int depth = 0)
    {
        if (IsAsDeclared(value, shape, depth: 0))
        {
            return json;
        }

        using JsonDocument document = shape.Model.Parse(json);
        DerivedMembers members = new(json, depth);
        members.Visit(new("", document.RootElement, shape, null, value), use, except);
        return members._edits.IsEmpty ? json : members._edits.ToArray();
    }

    // The usual case, which needs no look at the JSON. In doubt, the result is false.
    private static bool IsAsDeclared(object? value, JsonShape shape, int depth)
    {
        if (value is null || !shape.MayHoldOtherTypes)
        {
            return value is null || (!shape.LacksFields && (!shape.IsOpen || value.GetType() == shape.Type));
        }

        if (depth == MaxDepth || shape.LacksFields || !shape.WritesAllMembers)
        {
            return false;
        }

        if (shape.Kind == JsonTypeInfoKind.Object)
        {
            bool isDeclared = value.GetType() == shape.Type;
            for (int at = 0; isDeclared && at < shape.Members.Length; at++)
            {
                ShapeMember member = shape.Members[at];
                isDeclared = member.Shape.IsLeaf || IsAsDeclared(member.Get?.Invoke(value), member.Shape, depth + 1);
            }

            return isDeclared;
        }

        object? items = shape.Kind == JsonTypeInfoKind.Dictionary ? (value as IDictionary)?.Values : value;
        return items is IEnumerable all && AreAsDeclared(all, shape.Element, depth + 1);
    }

    private static bool AreAsDeclared(IEnumerable items, JsonShape shape, int depth)
    {
        foreach (object? item in items)
        {
            if (!IsAsDeclared(item, shape, depth))
            {
                return false;
            }
        }

        return true;
    }

    private static bool Declares(JsonShape? shape, string codeName) =>
        shape is not null && Array.Exists(shape.Members, member => member.CodeName == codeName);

    // Native AOT may have removed what reflection would list.
    private static string? FindLoss(JsonElement json, object value, JsonShape declared)
    {
        HashSet<string> names = json.Names();
        string type = value.GetType().Name;
        return !declared.Model.SeesCode ? $"the members of {type}"
            : PrivateState.FindUnwritten(value, name => Declares(declared, name) || names.Contains(name)) is { } member
                ? $"{type}.{member}"
                : null;
    }

    private void Visit(JsonPart part, ValueUse use, JsonShape? except)
    {
        if (part.Instance is not { } value || !part.Json.IsContainer() || part.Shape.IsLeaf)
        {
            return;
        }

        JsonShape shape = part.Shape.DerivedFor(part.Json) ?? part.Shape;
        if (shape.Type == typeof(object))
        {
            // It comes back as a JsonElement, with whatever was written.
            (shape, use) = (shape.Model.ShapeOf(value.GetType()), ValueUse.Message);
        }

        bool isReference = shape.Model.PreservesReferences && part.Json.Member("$ref").ValueKind != default;
        bool isIncomplete = shape.Info is null ? shape != shape.Model.Opaque && !Sequences.IsSequence(shape.Type)
            : shape.Kind == JsonTypeInfoKind.Object && (value.GetType() != shape.Type || shape.LacksFields);
        if (isIncomplete && !isReference && part.Json.ValueKind == JsonValueKind.Object)
        {
            Extend(part.Json, value, shape, use, part.Member);
        }

        foreach (JsonPart inner in shape.MayHoldOtherTypes ? shape.PartsOf(part.Json, value) : [])
        {
            if (inner.Member is not { } member || !Declares(except, member.CodeName))
            {
                bool comesBack = use != ValueUse.Message && inner.Member?.IsState != false;
                ValueUse innerUse = comesBack ? ValueUse.Item : ValueUse.Message;
                Visit(inner with { Member = inner.Member ?? part.Member }, innerUse, null);
            }
        }
    }

    private void Extend(JsonElement json, object value, JsonShape declared, ValueUse use, ShapeMember? holder)
    {
        string type = value.GetType().Name;
        if (use == ValueUse.Item && value.GetType() != declared.Type)
        {
            // Without a discriminator, even members that were written are read into the declared type.
            string? lost = FindLoss(JsonElement.Parse("{}"), value, declared);
            if (lost is not null)
            {
                throw new NotSupportedException(
                    $"The {type} in {holder?.ToString() ?? "the value"} would be read back as {declared.Type.Name}, "
                    + $"without {lost}. Add [JsonDerivedType(typeof({type}), \"NAME\")] to {declared.Type.Name}, or "
                    + "mark a member that need not be stored [JsonIgnore].");
            }

            return;
        }

        Exception? cause = null;
        try
        {
            if (!declared.Model.PreservesReferences && declared.Model.InfoOf(value.GetType()) is { } info)
            {
                Append(json, value, declared, JsonContract.Of(info), use);
                return;
            }
        }
        catch (Exception error) when (error is JsonException or NotSupportedException or InvalidOperationException)
        {
            cause = error;
        }

        if (FindLoss(json, value, declared) is { } missing)
        {
            cause = cause?.GetBaseException();
            throw new NotSupportedException(
                $"The value would be written without {missing}. " + (cause?.Message
                    ?? $"Add [JsonSerializable(typeof({type}))] to the serializer context, or use [JsonDerivedType]."),
                cause);
        }
    }

    // The declared members stay as they were written: an interface can rename, hide or implement them.
    private void Append(JsonElement json, object value, JsonShape declared, JsonContract actual, ValueUse use)
    {
        if (_depth == MaxDepth)
        {
            throw new JsonException($"It contains itself, or more than {MaxDepth} levels of derived values.");
        }

        byte[] all = Complete(actual.Serialize(value), value, actual.Shape, use, declared, _depth + 1);
        JsonElement whole = JsonElement.Parse(all, new() { MaxDepth = declared.Model.Options.MaxDepth });
        if (whole.ValueKind != JsonValueKind.Object)
        {
            if (json.GetPropertyCount() == 0)
            {
                _edits.Replace(json, whole);
            }

            return;
        }

        HashSet<string> written = json.Names();
        _edits.Add(json, [], [.. whole.EnumerateObject().Where(property => !written.Contains(property.Name)
            && !actual.Shape.IsMetadata(property.Name)
            && !Declares(declared, actual.Shape.Find(property.Name)?.CodeName ?? property.Name))]);
    }
}
