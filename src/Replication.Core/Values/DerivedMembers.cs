using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>The serializer writes only the members of a value's declared type. Where readers name their own types, or
/// get plain JSON, this writes and checks the value as its actual type, and adds those members.</summary>
internal sealed class DerivedMembers(byte[] text, int depth)
{
    private const int MaxDepth = 64;

    private readonly JsonEdits _edits = new(text);

    /// <summary>Gets whether a part has an abstract type, so that the declared type cannot read the JSON.</summary>
    public bool HasAbstractPart { get; private set; }

    /// <summary>Completes the value's JSON. Returns whether all of it was checked as its actual type.</summary>
    /// <exception cref="NotSupportedException">A member would be lost.</exception>
    public bool Complete(object? value, JsonShape shape, ValueUse use, out byte[] json)
    {
        using JsonDocument document = shape.Model.Parse(text);
        bool isChecked = Visit(new("", document.RootElement, shape, null, value), use, isRoot: true);
        json = _edits.ToArray();
        return isChecked;
    }

    // Without metadata, or with references that a second text would number again, nothing can be added.
    private static void CheckIsComplete(JsonElement json, object value, JsonShape declared)
    {
        Type type = value.GetType();
        HashSet<string> written = json.Names();
        written.UnionWith(declared.Members.Select(member => member.CodeName));
        ValueMember? lost = PublicMembers.Json.FindData(value, written);

        // Native AOT may have removed what reflection would list.
        if (lost is not null || (!declared.Model.SeesCode && declared.Info?.Type != type))
        {
            throw new NotSupportedException(
                $"The value would be written without {lost?.ToString() ?? $"the members of {type.Name}"}. Add "
                + $"[JsonSerializable(typeof({type.Name}))] to the serializer context, or use [JsonDerivedType].");
        }
    }

    // Returns whether the part was written as its actual type.
    private bool Visit(JsonPart part, ValueUse use, bool isRoot)
    {
        if (part.Instance is not { } value || !part.Json.IsContainer() || part.Shape.IsLeaf
            || (part.Shape.Model.PreservesReferences && part.Json.Member("$ref").ValueKind != default))
        {
            return false;
        }

        JsonShape shape = part.Shape.DerivedFor(part.Json) ?? part.Shape;
        JsonShape actual = shape.Model.ShapeOf(value.GetType());

        // The reader of a put can name the derived type only if its members tell it from the declared one.
        bool isOther = shape.IsUntyped ? !actual.IsVerbatim
            : shape.Kind == JsonTypeInfoKind.Object && actual != shape && (use >= ValueUse.Message || (isRoot
                && use == ValueUse.Value && !shape.Type.IsAbstract && actual.Members.Length > shape.Members.Length));
        if (shape.IsUntyped)
        {
            bool isNamed = isRoot && use != ValueUse.Item && value is not IEnumerable;
            (shape, use) = (actual, isNamed ? ValueUse.Message : ValueUse.Untyped);
        }

        HasAbstractPart |= isOther && shape.Type.IsAbstract;
        JsonElement whole = isOther ? Extend(part.Json, value, shape, actual, use) : default;
        foreach (JsonPart inner in whole.ValueKind == JsonValueKind.Array ? [] : shape.PartsOf(part.Json, value))
        {
            if (whole.Member(inner.Name) is var same && !same.IsContainer())
            {
                Visit(inner, use, isRoot: false);
            }
            else if (inner.Json.IsContainer())
            {
                _edits.Replace(inner.Json, same);
            }
        }

        return whole.ValueKind != JsonValueKind.Undefined;
    }

    // The declared members stay: an interface can rename, hide or implement them.
    private JsonElement Extend(JsonElement json, object value, JsonShape declared, JsonShape actual, ValueUse use)
    {
        if (actual.Info is null || declared.Model.PreservesReferences)
        {
            if (value is not IEnumerable && json.ValueKind == JsonValueKind.Object)
            {
                CheckIsComplete(json, value, declared);
            }

            return default;
        }

        byte[] all = depth < MaxDepth ? JsonContract.Of(actual.Info).Write(value, use, depth + 1)
            : throw new NotSupportedException(
                $"The {actual.Type.Name} contains itself, or more than {MaxDepth} levels of derived values.");
        JsonElement whole = declared.Model.ParseOwn(all);
        if (json.ValueKind == JsonValueKind.Array || (whole.ValueKind != json.ValueKind && json.Names().Count == 0))
        {
            _edits.Replace(json, whole);
        }
        else if (whole.ValueKind == JsonValueKind.Object)
        {
            HashSet<string> written = json.Names();
            _edits.Add(json, [], [.. whole.EnumerateObject().Where(property => !written.Contains(property.Name)
                && !actual.IsMetadata(property.Name) && !Array.Exists(declared.Members, member =>
                    member.CodeName == actual.Find(property.Name)?.CodeName
                    && (member.Get is null || member.Name != property.Name)))]);
        }

        return whole;
    }
}
