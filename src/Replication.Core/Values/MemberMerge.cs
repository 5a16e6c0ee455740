using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Puts the unknown members of a stored value into the JSON of its successor.</summary>
/// <remarks>An instance that was read takes its members wherever it goes. Another one gets those of the value that had
/// its member name or dictionary key. In an array it gets those of the element with its id or its content, and never
/// those of a position.</remarks>
internal sealed class MemberMerge
{
    private readonly UnknownMembers _unknown;
    private readonly JsonEdits _edits;
    private readonly bool _withConverted;
    private readonly HashSet<KeptValue> _placed = [];
    private readonly List<KeptValue> _maybeChanged = [];

    private MemberMerge(UnknownMembers unknown, byte[] json, bool withConverted) =>
        (_unknown, _edits, _withConverted) = (unknown, new(json), withConverted);

    /// <exception cref="InvalidOperationException">An element with unknown members was changed or replaced.</exception>
    public static byte[] Apply(
        UnknownMembers unknown, byte[] json, object? value, JsonShape shape, string key, bool withConverted)
    {
        using JsonDocument document = shape.Model.Parse(json);
        MemberMerge merge = new(unknown, json, withConverted);
        merge.Visit(new("", document.RootElement, shape, null, value), unknown.Root);
        if (merge._maybeChanged.Select(merge.FindUnplaced).FirstOrDefault(path => path is not null) is { } lost)
        {
            throw new InvalidOperationException(
                $"The write of key '{key}' would lose the unknown member {lost}: it cannot tell whether the array's "
                + "element was changed or replaced. Change the element in place, give the elements an Id, or remove "
                + "and add it in two updates. To drop such members, write through WithoutUnknownMembers().");
        }

        return merge._edits.ToArray();
    }

    private static string? IdOf(JsonPart part) =>
        (part.Shape.DerivedFor(part.Json) ?? part.Shape).Find("id") is { IsState: true } member
        && part.Json.Member(member.Name) is var id && !id.IsBlank() && id.ToString() != Guid.Empty.ToString()
            ? id.Compact()
            : null;

    // A member that is null holds nothing, so it is no reason to refuse an update.
    private static string? FindData(KeptValue kept) => kept.Discriminator?.Name ?? kept.First.Concat(kept.Last)
        .Where(member => member.Value.ValueKind != JsonValueKind.Null).Select(member => member.Name).FirstOrDefault();

    private string? FindUnplaced(KeptValue kept) => _placed.Contains(kept) ? null
        : FindData(kept) is { } name ? $"{kept.Path}.{name}"
        : kept.Inner.Values.Concat(kept.Elements.Select(element => element.Kept).OfType<KeptValue>())
            .Select(FindUnplaced).FirstOrDefault(path => path is not null);

    private bool WasRead(JsonPart part) => part.Instance is { } instance && _unknown.ByInstance.ContainsKey(instance);

    private void Visit(JsonPart part, KeptValue? kept)
    {
        if (!part.Json.IsContainer() || part.Member?.IsState == false || part.Shape.IsVerbatim
            || (part.Shape.Kind == JsonTypeInfoKind.None && (kept is null || !_withConverted))
            || (part.Shape.Model.PreservesReferences && part.Json.Member("$ref").ValueKind != JsonValueKind.Undefined))
        {
            return;
        }

        kept = WasRead(part) ? _unknown.ByInstance[part.Instance!] : kept;
        if (kept is not null)
        {
            _placed.Add(kept);
            if (!WasRead(part) && kept.Type != KeptValue.TypeOf(part))
            {
                return;
            }

            JsonProperty[] omitted = [.. OmittedStructs(part, kept)];
            if ((kept.HasMembers || omitted is not []) && part.Json.ValueKind == JsonValueKind.Object)
            {
                AddMembers(part, kept, omitted);
            }
        }

        JsonPart[] parts = [.. part.Shape.PartsOf(part.Json, part.Instance)];
        KeptValue?[]? matched = kept?.Elements.Count > 0 ? Match(kept.Elements, parts) : null;
        for (int at = 0; at < parts.Length; at++)
        {
            Visit(parts[at], matched is null ? kept?.Inner.GetValueOrDefault(parts[at].Name) : matched[at]);
        }
    }

    // The options may leave out a struct whose known members have their defaults. It still has the unknown ones.
    private IEnumerable<JsonProperty> OmittedStructs(JsonPart part, KeptValue kept)
    {
        JsonShape shape = part.Shape.DerivedFor(part.Json) ?? part.Shape;
        foreach ((string name, KeptValue inner) in kept.Inner)
        {
            if (shape.Type.IsInstanceOfType(part.Instance) && shape.Find(name) is { Get: { } get } member
                && member.Shape is { Kind: JsonTypeInfoKind.Object, Type.IsValueType: true, Info: { } info }
                && part.Json.Member(name).ValueKind == JsonValueKind.Undefined && get(part.Instance) is { } value)
            {
                byte[] json =
                [
                    .. "{\""u8, .. JsonEncodedText.Encode(name).EncodedUtf8Bytes, .. "\":"u8,
                    .. JsonSerializer.SerializeToUtf8Bytes(value, info), .. "}"u8,
                ];
                using JsonDocument document = shape.Model.Parse(json);
                MemberMerge merge = new(_unknown, json, _withConverted);
                merge.Visit(new(name, document.RootElement.Member(name), member.Shape, member, value), inner);
                _placed.UnionWith(merge._placed);
                yield return shape.Model.ParseOwn(merge._edits.ToArray()).EnumerateObject().First();
            }
        }
    }

    private void AddMembers(JsonPart part, KeptValue kept, JsonProperty[] omitted)
    {
        HashSet<string> written = part.Json.Names();
        JsonShape shape = part.Shape.DerivedFor(part.Json) ?? part.Shape;
        JsonProperty[] first = [.. kept.First.Where(IsMissing)], last = [.. omitted, .. kept.Last.Where(IsMissing)];
        if (written.Any(part.Shape.IsMetadata))
        {
            (first, last) = ([], [.. first, .. last]);
        }

        if (kept.Discriminator is { } tag)
        {
            if (part.Json.TryGetProperty(tag.Name, out JsonElement own))
            {
                _edits.Replace(own, tag.Value);
            }
            else
            {
                first = [tag, .. first];
            }
        }

        _edits.Add(part.Json, first, last);

        bool IsMissing(JsonProperty member) => !written.Contains(member.Name) && shape.Find(member.Name) is null;
    }

    private KeptValue?[] Match(List<KeptElement> stored, JsonPart[] parts)
    {
        var matched = new KeptValue?[parts.Length];
        HashSet<object?> present =
            new(parts.Where(WasRead).Select(part => part.Instance), ReferenceEqualityComparer.Instance);
        List<KeptElement> gone = [.. stored.Where(element => !present.Contains(element.Read.Instance))];
        List<int> added = [.. Enumerable.Range(0, parts.Length).Where(at => !WasRead(parts[at]))];
        Pair(IdOf, onlyUnique: true);
        Pair(part => part.Json.Compact(), onlyUnique: false);

        // Two elements are certainly different ones only if their types or ids differ.
        ILookup<Type?, string?> ids = added.ToLookup(at => KeptValue.TypeOf(parts[at]), at => IdOf(parts[at]));
        Dictionary<Type, HashSet<string?>> idsByType =
            ids.ToDictionary(same => same.Key ?? typeof(void), same => same.ToHashSet());
        _maybeChanged.AddRange(
            from element in gone
            where element.Kept is not null
            let candidates = idsByType.GetValueOrDefault(element.Kept!.Type ?? typeof(void))
            where candidates is not null
                && (IdOf(element.Read) is not { } id || candidates.Contains(id) || candidates.Contains(null))
            select element.Kept);
        return matched;

        void Pair(Func<JsonPart, string?> keyOf, bool onlyUnique)
        {
            ILookup<string?, KeptElement> old = gone.ToLookup(element => keyOf(element.Read));
            HashSet<KeptElement> paired = new(ReferenceEqualityComparer.Instance);
            HashSet<int> filled = [];
            foreach (IGrouping<string?, int> same in added.GroupBy(at => keyOf(parts[at])))
            {
                KeptElement[] equal = same.Key is null ? [] : [.. old[same.Key]];

                // If one of several equal elements is gone, their unknown members must not tell them apart.
                bool isCertain = onlyUnique
                    ? equal.Length == 1 && same.Count() == 1
                    : equal.Length <= same.Count() || equal.DistinctBy(each => each.Stored.Compact()).Count() == 1;
                foreach ((KeptElement element, int at) in isCertain ? equal.Zip(same) : [])
                {
                    matched[at] = element.Kept;
                    paired.Add(element);
                    filled.Add(at);
                }
            }

            gone.RemoveAll(paired.Contains);
            added.RemoveAll(filled.Contains);
        }
    }
}
