using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>The members of a stored value that its type does not know, and where each belongs.</summary>
internal sealed class UnknownMembers
{
    private UnknownMembers()
    {
    }

    public KeptValue? Root { get; private set; }

    /// <summary>Gets every object and collection that was read, with what it keeps.</summary>
    public Dictionary<object, KeptValue?> ByInstance { get; } = new(ReferenceEqualityComparer.Instance);

    /// <summary>Gets whether some members are unknown only because a converter did not write them again.</summary>
    public bool HasConverted { get; private set; }

    /// <summary>Gets whether a value may have unknown members. This is all that an ordinary update costs.</summary>
    public static bool MayBeIn(JsonElement json, JsonShape declared)
    {
        declared = declared.Unwrap(json).Shape;
        if (!json.IsContainer() || declared.Kind == JsonTypeInfoKind.None)
        {
            return json.IsContainer() && !declared.IsVerbatim;
        }

        JsonShape? derived = declared.DerivedFor(json);
        JsonShape shape = derived ?? declared;
        if (json.ValueKind == JsonValueKind.Array)
        {
            foreach (JsonElement item in json.EnumerateArray())
            {
                if (MayBeIn(item, shape.Element))
                {
                    return true;
                }
            }

            return false;
        }

        if (shape.Kind != JsonTypeInfoKind.Object)
        {
            return declared.PartsOf(json).Any(part => MayBeIn(part.Json, part.Shape));
        }

        foreach (JsonProperty property in json.EnumerateObject())
        {
            string name = property.Name;
            if (shape.Find(name) is { } member ? member.IsState && MayBeIn(property.Value, member.Shape)
                : name == declared.Discriminator ? derived is null : !declared.IsMetadata(name) && !shape.HoldsUnknown)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Finds the unknown members; null if there are none.</summary>
    /// <param name="stored">The stored JSON.</param>
    /// <param name="read">The value that was read from it, still unchanged, and its JSON if it can be written.</param>
    public static UnknownMembers? Find(JsonElement stored, JsonPart read)
    {
        UnknownMembers members = new();
        members.Root = members.Collect(stored, read, "$");
        return members.Root is null ? null : members;
    }

    private static bool HasReference(JsonElement json) => json.ValueKind switch
    {
        JsonValueKind.Object =>
            json.EnumerateObject().Any(each => each.Name is "$id" or "$ref" || HasReference(each.Value)),
        JsonValueKind.Array => json.EnumerateArray().Any(HasReference),
        _ => false,
    };

    private static bool Includes(JsonElement stored, JsonElement read) => (stored.ValueKind, read.ValueKind) switch
    {
        (JsonValueKind.Object, JsonValueKind.Object) =>
            read.EnumerateObject().All(member => Includes(stored.Member(member.Name), member.Value)),
        (JsonValueKind.Undefined, _) or (_, JsonValueKind.Undefined) => false,
        _ => JsonElement.DeepEquals(stored, read),
    };

    // A set or a constructor may have reordered the stored elements, or dropped some.
    private static int[] Align(JsonElement[] stored, JsonPart[] read, JsonShape element)
    {
        bool isSameLength = stored.Length == read.Length;
        if (isSameLength && stored.Zip(read).All(pair => Includes(pair.First, pair.Second.Json)))
        {
            return [.. Enumerable.Range(0, stored.Length)];
        }

        Dictionary<string, Queue<int>> places = Enumerable.Range(0, read.Length)
            .GroupBy(at => read[at].Json.Compact() ?? "").ToDictionary(same => same.Key, same => new Queue<int>(same));
        JsonContract? contract = element.Info is { } info ? JsonContract.Of(info) : null;
        int[] found = Array.ConvertAll(stored, item =>
            contract?.Normalize(item) is { } text && places.GetValueOrDefault(text)?.TryDequeue(out int at) == true
                ? at
                : -1);
        HashSet<int> taken = [.. found];
        return [.. found.Select((at, index) => at < 0 && isSameLength && !taken.Contains(index) ? index : at)];
    }

    private KeptValue? Collect(JsonElement stored, JsonPart read, string path)
    {
        if (!stored.IsContainer() || read.Shape.IsVerbatim)
        {
            return null;
        }

        JsonShape shape = read.Shape.DerivedFor(stored) ?? read.Shape;
        KeptValue kept = new(path, KeptValue.TypeOf(read with { Json = stored }));
        if (shape.ArrayOf(stored) is { ValueKind: JsonValueKind.Array } array)
        {
            CollectElements(kept, [.. array.EnumerateArray()], read, shape, MayBeIn(stored, read.Shape));
        }
        else if (shape.Kind == JsonTypeInfoKind.Object)
        {
            CollectMembers(kept, stored, read, shape);
        }
        else if (shape.Kind == JsonTypeInfoKind.Dictionary || read.Json.ValueKind == JsonValueKind.Object)
        {
            CollectEntries(kept, stored, read, shape);
        }

        if (shape.Model.PreservesReferences
            && kept.First.Concat(kept.Last).Where(each => HasReference(each.Value)).ToArray() is [var member, ..])
        {
            throw new NotSupportedException(
                $"The unknown member {path}.{member.Name} cannot be kept, because its $id or $ref would point to "
                + $"another object. Add it to {shape.Type.Name}, or write through WithoutUnknownMembers().");
        }

        KeptValue? result = kept.IsEmpty ? null : kept;
        if (shape.Kind != JsonTypeInfoKind.None && read.Instance is { } instance and not ValueType)
        {
            // A $ref names the same instance again, without its members.
            ByInstance[instance] = result ?? ByInstance.GetValueOrDefault(instance);
        }

        return result;
    }

    private void CollectMembers(KeptValue kept, JsonElement stored, JsonPart read, JsonShape shape)
    {
        List<JsonProperty> unknown = kept.First;
        foreach (JsonProperty property in stored.EnumerateObject())
        {
            if (shape.Find(property.Name) is { } member)
            {
                unknown = kept.Last;
                if (member.IsState && property.Value.IsContainer())
                {
                    object? value = shape.Type.IsInstanceOfType(read.Instance) ? member.Get!(read.Instance) : null;
                    JsonPart part = new(member.Name, read.Json.Member(member.Name), member.Shape, member, value);
                    kept.SetInner(member.Name, Collect(property.Value, part, $"{kept.Path}.{member.Name}"));
                }
            }
            else if (property.Name == read.Shape.Discriminator && read.Shape.DerivedFor(stored) is null)
            {
                kept.Discriminator = property;
            }
            else if (!read.Shape.IsMetadata(property.Name) && !shape.HoldsUnknown)
            {
                unknown.Add(property);
            }
        }
    }

    private void CollectEntries(KeptValue kept, JsonElement stored, JsonPart read, JsonShape shape)
    {
        JsonPart[] parts = [.. read.Shape.PartsOf(read.Json, read.Instance)];
        ILookup<string, JsonPart> exact = parts.ToLookup(part => part.Name);
        ILookup<string, JsonPart> similar = parts.ToLookup(part => part.Name, StringComparer.OrdinalIgnoreCase);
        bool isConverted = shape.Kind == JsonTypeInfoKind.None;
        foreach (JsonProperty entry in stored.EnumerateObject().Where(each => !read.Shape.IsMetadata(each.Name)))
        {
            JsonPart part = exact[entry.Name].Concat(similar[entry.Name])
                .FirstOrDefault(new JsonPart(entry.Name, default, shape.Element, null, null));
            string path = isConverted ? $"{kept.Path}.{entry.Name}" : $"{kept.Path}.*";
            if (isConverted && part.Json.ValueKind == JsonValueKind.Undefined)
            {
                HasConverted = true;
                kept.Last.Add(entry);
            }
            else if (isConverted && part.Name != entry.Name && part.Json.IsBlank() && !entry.Value.IsBlank())
            {
                throw new NotSupportedException(
                    $"The stored member {path} would be lost, because a converter expects '{part.Name}'. Use the "
                    + "naming policy that wrote it, or set PropertyNameCaseInsensitive.");
            }
            else
            {
                kept.SetInner(part.Name, Collect(entry.Value, part, path));
            }
        }
    }

    private void CollectElements(KeptValue kept, JsonElement[] stored, JsonPart read, JsonShape shape, bool mayKeep)
    {
        JsonPart[] parts = read.Json.ValueKind == JsonValueKind.Undefined && read.Instance is IList list
            ? [.. list.Cast<object?>().Select(item => new JsonPart("", default, shape.Element, null, item))]
            : [.. read.Shape.PartsOf(read.Json, read.Instance)];
        int[]? places = mayKeep ? Align(stored, parts, shape.Element) : null;
        string path = $"{kept.Path}[]";
        for (int index = 0; index < stored.Length; index++)
        {
            int at = places?[index] ?? index;
            JsonPart part = at >= 0 && at < parts.Length ? parts[at] : new("", default, shape.Element, null, null);
            kept.Elements.Add(new(part, stored[index], Collect(stored[index], part, path)));
        }
    }
}

/// <summary>What one stored object, dictionary or array keeps.</summary>
internal sealed class KeptValue(string path, Type? type)
{
    public string Path => path;

    public Type? Type => type;

    /// <summary>Gets the members before the first known one. A discriminator must stay there.</summary>
    public List<JsonProperty> First { get; } = [];

    public List<JsonProperty> Last { get; } = [];

    /// <summary>Gets or sets a discriminator that names no type of this version.</summary>
    public JsonProperty? Discriminator { get; set; }

    public Dictionary<string, KeptValue> Inner { get; } = [];

    public List<KeptElement> Elements { get; } = [];

    public bool HasMembers => First.Count + Last.Count > 0 || Discriminator is not null;

    public bool IsEmpty => !HasMembers && Inner.Count == 0 && Elements.TrueForAll(element => element.Kept is null);

    /// <summary>Gets the type that a value must still have to keep anything.</summary>
    public static Type? TypeOf(JsonPart part) => part.Shape.Kind == JsonTypeInfoKind.None
        ? part.Json.ValueKind == JsonValueKind.Object ? part.Instance?.GetType() : null
        : (part.Shape.DerivedFor(part.Json) ?? part.Shape).Type;

    public void SetInner(string name, KeptValue? inner)
    {
        if (inner is not null)
        {
            Inner[name] = inner;
        }
    }
}

/// <summary>An element of a stored array, as it was read and as it was stored.</summary>
internal sealed record KeptElement(JsonPart Read, JsonElement Stored, KeptValue? Kept);
