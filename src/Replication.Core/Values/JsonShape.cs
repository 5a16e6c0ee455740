using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>A member that a type's JSON metadata knows.</summary>
internal sealed class ShapeMember(string name, string codeName, Type owner, JsonShape shape)
    : ValueMember(owner, codeName)
{
    public string Name => name;

    public JsonShape Shape => shape;

    /// <summary>Gets whether a naming policy has made the name from that in the code.</summary>
    public bool FollowsPolicy { get; init; }

    /// <summary>Gets the setter that the serializer lacks.</summary>
    public Action<object, object?>? Assign { get; init; }

    /// <summary>Gets the type to deserialize for the setter, if the declared one cannot be.</summary>
    public Type? ReadAs { get; init; }

    public Doubt Doubt { get; init; }

    /// <summary>Gets whether the member is written, and may be more than a function of the others.</summary>
    public bool IsState { get; init; }

    /// <summary>Gets whether this is the extension data, which has no name in the JSON.</summary>
    public bool IsExtensionData { get; init; }
}

/// <summary>What the serializer writes and reads for one type.</summary>
internal sealed class JsonShape(JsonModel model, Type type, JsonTypeInfo? info)
{
    public JsonModel Model => model;

    public Type Type => type;

    public JsonTypeInfo? Info => info;

    public JsonTypeInfoKind Kind { get; } = info?.Kind ?? JsonTypeInfoKind.None;

    /// <summary>Gets whether the type is object, whose values are read as JSON.</summary>
    public bool IsUntyped { get; } = type == typeof(object) && PrivateState.IsFramework(info?.Converter.GetType());

    public bool IsBuiltIn { get; } = PrivateState.IsFramework(type) && !type.IsGenericType;

    public ShapeMember[] Members => field
        ?? Interlocked.CompareExchange(ref field, Kind == JsonTypeInfoKind.Object ? DescribeMembers(info!) : [], null)
        ?? field;

    /// <summary>Gets the public fields that are neither written nor ignored.</summary>
    public ValueMember[] Fields => field ??= [.. PublicMembers.Json.Of(Type)
        .Where(each => each.IsField && Members.All(member => member.CodeName != each.CodeName))];

    /// <summary>Gets whether <see cref="Find"/> knows names that the serializer does not.</summary>
    public bool HasOtherSpellings =>
        Spellings.Count > Names.Count || (Members.Length > 0 && !Model.Options.PropertyNameCaseInsensitive);

    /// <summary>Gets the shape of a collection's elements, or of a dictionary's values.</summary>
    public JsonShape Element => field ??=
        Kind != JsonTypeInfoKind.None && Info!.ElementType is { } element ? Model.ShapeOf(element) : Model.Opaque;

    public string? Discriminator => Info?.PolymorphismOptions?.TypeDiscriminatorPropertyName;

    /// <summary>Gets whether the type holds any JSON as it is.</summary>
    public bool IsVerbatim => Type == typeof(object) || Type == typeof(JsonElement) || Type == typeof(JsonElement?)
        || Type == typeof(JsonDocument) || Type.IsAssignableTo(typeof(JsonNode));

    /// <summary>Gets whether the type has extension data, which holds the members that it does not declare.</summary>
    public bool HoldsUnknown => Array.Exists(Members, member => member is { IsExtensionData: true, IsState: true }
        && (member.Assign is not null || member.Doubt == Doubt.None));

    /// <summary>Gets whether no property of the object can be assigned, as in a tuple.</summary>
    public bool IsStateless => Kind == JsonTypeInfoKind.Object && Info!.Properties.All(property =>
        property is { Set: null, AssociatedParameter: null, AttributeProvider: not PropertyInfo { CanWrite: true } });

    /// <summary>Gets whether the type's state is in public fields that the metadata leaves out.</summary>
    public bool LacksFields => IsStateless && FieldsLeftOut.Any(each => each.Get is not null);

    /// <summary>Gets whether the metadata tells nothing about the inside of a value.</summary>
    public bool IsLeaf => Kind == JsonTypeInfoKind.None && !IsUntyped;

    /// <summary>Gets whether the type is abstract, and the JSON of a value may not name its derived type.</summary>
    public bool LacksDiscriminator => Kind == JsonTypeInfoKind.Object && Type.IsAbstract
        && (DerivedTypes.Count == 0 || DerivedTypes.Any(derived => derived.TypeDiscriminator is null));

    private IList<JsonDerivedType> DerivedTypes =>
        Info?.PolymorphismOptions?.DerivedTypes ?? Array.Empty<JsonDerivedType>();

    private JsonPropertyInfo[] FieldsLeftOut => field ??= PrivateState.MembersOf(Type).OfType<FieldInfo>().Any()
        ? [.. Model.WithFields(Type)?.Properties.ExceptBy(Info!.Properties.Select(it => it.Name), it => it.Name) ?? []]
        : [];

    private Dictionary<string, ShapeMember> Names =>
        field ??= Index(Members.Select(each => (each.Name, each)), Model.Options.PropertyNameCaseInsensitive);

    // Without a naming policy, or with the default one, a member was stored under its name in the code.
    private Dictionary<string, ShapeMember> Spellings => field ??= Index(
        Members.Select(each => (each.Name, each))
            .Concat(Members.Where(each => each.FollowsPolicy).Select(each => (each.CodeName, each))),
        ignoreCase: true);

    private IEnumerable<JsonShape> Parts => Members.Select(member => member.Shape).Append(Element)
        .Concat(DerivedTypes.Select(derived => Model.ShapeOf(derived.DerivedType))).Concat(this.Cases);

    /// <summary>Finds the member that the serializer reads a name into.</summary>
    public ShapeMember? FindExactly(string name) => Names.GetValueOrDefault(name);

    /// <summary>Finds a member by any spelling of its name.</summary>
    public ShapeMember? Find(string name) => FindExactly(name) ?? Spellings.GetValueOrDefault(name);

    public bool IsMetadata(string name) =>
        name == Discriminator || (Model.PreservesReferences && name is "$id" or "$ref");

    /// <summary>Gets the derived shape that an object's discriminator names; otherwise null.</summary>
    public JsonShape? DerivedFor(JsonElement json)
    {
        if (Discriminator is not { } name || json.Member(name) is not { ValueKind: not JsonValueKind.Undefined } tag)
        {
            return null;
        }

        return DerivedTypes.FirstOrDefault(derived => derived.TypeDiscriminator switch
        {
            string text => tag.ValueKind == JsonValueKind.String && tag.ValueEquals(text),
            int number => tag.ValueKind == JsonValueKind.Number && tag.TryGetInt32(out int found) && found == number,
            _ => false,
        }).DerivedType is { } type ? Model.ShapeOf(type) : null;
    }

    /// <summary>Gets the array of a value, which metadata may wrap; undefined if it has none.</summary>
    public JsonElement ArrayOf(JsonElement json) => json.ValueKind == JsonValueKind.Array ? json
        : Kind == JsonTypeInfoKind.Enumerable && json.Member("$values") is { ValueKind: JsonValueKind.Array } values
            ? values : default;

    /// <summary>Lists the values inside a JSON value, with their shapes. Unknown members are left out.</summary>
    /// <param name="json">The JSON of this shape, or of a derived one.</param>
    /// <param name="instance">The object that was written as the JSON, to list its parts too; or null.</param>
    public IEnumerable<JsonPart> PartsOf(JsonElement json, object? instance = null)
    {
        JsonShape shape = DerivedFor(json) ?? this;
        if (shape.ArrayOf(json) is { ValueKind: JsonValueKind.Array } array)
        {
            object?[]? items = shape.InstancesOf(instance, array.GetArrayLength());
            return array.EnumerateArray().Select((item, at) => new JsonPart("", item, shape.Element, null, items?[at]));
        }

        if (json.ValueKind != JsonValueKind.Object)
        {
            return [];
        }

        if (shape.Kind == JsonTypeInfoKind.Object)
        {
            return shape.MembersIn(json, shape.Type.IsInstanceOfType(instance) ? instance : null);
        }

        JsonProperty[] entries = [.. json.EnumerateObject().Where(property => !IsMetadata(property.Name))];
        object?[]? values = shape.Kind == JsonTypeInfoKind.Dictionary && instance is IEnumerable all
            ? shape.InstancesOf(Sequences.EntriesOf(all, isKeyed: true).Select(entry => entry.Value), entries.Length)
            : null;
        return entries.Select((entry, at) => new JsonPart(entry.Name, entry.Value, shape.Element, null, values?[at]));
    }

    /// <summary>Lists the elements of a collection; null unless it has as many as expected.</summary>
    public object?[]? InstancesOf(object? collection, int count) =>
        !Element.IsLeaf && (collection as IEnumerable)?.Cast<object?>().ToArray() is { } items && items.Length == count
            ? items
            : null;

    /// <summary>Gets whether this shape or one inside it matches.</summary>
    public bool Reaches(Predicate<JsonShape> match)
    {
        HashSet<JsonShape> seen = [];
        return Visit(this);

        bool Visit(JsonShape shape) => seen.Add(shape) && (match(shape) || shape.Parts.Any(Visit));
    }

    private static Dictionary<string, ShapeMember> Index(
        IEnumerable<(string Name, ShapeMember Member)> names, bool ignoreCase)
    {
        StringComparer comparer = ignoreCase ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        return names.Where(each => !each.Member.IsExtensionData).DistinctBy(each => each.Name, comparer)
            .ToDictionary(comparer);
    }

    private IEnumerable<JsonPart> MembersIn(JsonElement json, object? instance)
    {
        foreach (JsonProperty property in json.EnumerateObject())
        {
            if (Find(property.Name) is { Get: { } get } member)
            {
                bool isNested = instance is not null && property.Value.IsContainer();
                yield return new(member.Name, property.Value, member.Shape, member, isNested ? get(instance!) : null);
            }
        }
    }

    private ShapeMember[] DescribeMembers(JsonTypeInfo info)
    {
        ILookup<bool, MemberInfo> skipped = info.Properties
            .Where(property => property is { Get: not null, AttributeProvider: PropertyInfo or FieldInfo })
            .ToLookup(IsSkipped, property => (MemberInfo)property.AttributeProvider!);
        PrivateState state = new(Type, skipped[false], skipped[true], info.CreateObject, Model.SeesCode);
        return [.. info.Properties.Concat(FieldsLeftOut.Where(it => it.Get is null)).Select(it => Describe(it, state))];
    }

    private ShapeMember Describe(JsonPropertyInfo property, PrivateState state)
    {
        var code = property.AttributeProvider as MemberInfo;
        JsonShape shape = property.CustomConverter is not null || property is { Get: null, Set: null }
            ? Model.Opaque
            : Model.ShapeOf(property.PropertyType);
        bool isSkipped = IsSkipped(property);
        bool isPopulated = (property.ObjectCreationHandling ?? Info!.PreferredPropertyObjectCreationHandling
            ?? Model.Options.PreferredObjectCreationHandling) == JsonObjectCreationHandling.Populate
            && (Info!.CreateObject ?? PrivateState.ConstructorOf(Info)) is not null
            && shape.Kind != JsonTypeInfoKind.None && !shape.Type.IsValueType && !property.IsExtensionData;
        ReadBack back = default;
        if (property.Get is { } get && (code is null || !PrivateState.IsIgnored(code)))
        {
            if (isPopulated && shape.Kind == JsonTypeInfoKind.Object)
            {
                // The serializer needs a setter if there is no initial object.
                bool needsSetter = isSkipped && code is PropertyInfo && shape.CanBeCreated(depth: 0);
                (back, isSkipped) = (new(needsSetter ? state.Of(code!).Assign : null, Doubt.None), false);
            }
            else if (isSkipped)
            {
                back = code is PropertyInfo or FieldInfo ? state.Of(code) : new(null, Doubt.Unknown);
            }
            else if (isPopulated)
            {
                // The serializer would append to the initial items.
                back = new(state.Filler(get, property.Set), Doubt.None);
            }
        }

        // A ReadOnlyCollection cannot be deserialized, but the list behind it can.
        Type? readAs = back.Assign is null || shape.CanBeCreated(depth: 0) ? null : back.FieldType ?? shape.Type;
        if (back.Assign is not null && !(Model.CanAssign
            && (readAs is null || (Model.ShapeOf(readAs) is { Info: not null } held && held.CanBeCreated(depth: 0)))))
        {
            back = new(null, back.Doubt == Doubt.Unknown ? Doubt.Unknown : Doubt.State);
        }

        return new(property.Name, code?.Name ?? property.Name, Type, shape)
        {
            Get = property.Get,
            IsAssigned = !isSkipped || back.Assign is not null,
            MayDiffer = PrivateState.ConditionOf(code) is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading
                or JsonIgnoreCondition.WhenWriting ? _ => true : back.MayDiffer,
            FollowsPolicy = code is not null && FollowsPolicy(code, property.Name),
            Assign = back.Assign,
            ReadAs = readAs,
            Doubt = back.Doubt,
            IsExtensionData = property.IsExtensionData,
            IsState = property.Get is not null && (!isSkipped || back.Assign is not null || back.Doubt == Doubt.State),
        };
    }

    private bool FollowsPolicy(MemberInfo code, string name) =>
        Model.Options.PropertyNamingPolicy?.ConvertName(code.Name) == name
        || (!code.IsDefined(typeof(JsonPropertyNameAttribute)) && ((MemberInfo[])[code, code.DeclaringType!, Type])
            .Any(each => each.IsDefined(typeof(JsonNamingPolicyAttribute))));

    // For a private setter with [JsonInclude], the source generator emits one that throws.
    private bool IsSkipped(JsonPropertyInfo property) =>
        (property.AssociatedParameter is null || PrivateState.ConstructorOf(Info!) is not null)
        && (property.Set is null || (Info!.OriginatingResolver is JsonSerializerContext
            && property.AttributeProvider is PropertyInfo { SetMethod.IsPublic: false }));

    private bool CanBeCreated(int depth) => Kind switch
    {
        JsonTypeInfoKind.None or JsonTypeInfoKind.Union => true,
        _ when Info!.PolymorphismOptions is not null => true,
        JsonTypeInfoKind.Object => (Info.CreateObject ?? PrivateState.ConstructorOf(Info)) is not null
            || (!Type.IsAbstract && Info.Properties.Count(it => it.AssociatedParameter is not null) is > 0 and int bound
            && bound >= ((Info.ConstructorAttributeProvider as ConstructorInfo)?.GetParameters().Length ?? 0)),
        _ => (Info.CreateObject is not null || Type.IsArray || Type.IsInterface
                || Type.Namespace == "System.Collections.Immutable")
            && (depth > 8 || Element.CanBeCreated(depth + 1)),
    };
}

/// <summary>A member, entry or element of a JSON value, with the object that it was written from, if known.</summary>
/// <remarks>For a union, the shape and the instance are those of its case.</remarks>
internal readonly record struct JsonPart(
    string Name, JsonElement Json, JsonShape Declared, ShapeMember? Member, object? Source)
{
    private readonly (JsonShape Shape, object? Instance) _case = Declared.Unwrap(Json, Source);

    public JsonShape Shape => _case.Shape;

    public object? Instance => _case.Instance;
}
