using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>The shapes of the types of one set of serializer options, and the metadata that reads them back.</summary>
/// <remarks>The caller's metadata is never changed. It still writes, so values keep their format.</remarks>
/// <param name="options">The options.</param>
/// <param name="own">Metadata that may differ from what the options give for its type.</param>
/// <param name="seesCode">Whether getters can be inspected.</param>
internal sealed class JsonModel(JsonSerializerOptions options, JsonTypeInfo? own, bool seesCode)
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonModel> Models = [];

    private readonly ConcurrentDictionary<Type, JsonShape> _shapes = new();
    private JsonSerializerOptions? _reading, _withFields, _withDefaults;

    public JsonSerializerOptions Options => options;

    public bool SeesCode => seesCode;

    /// <summary>Gets the shape of values that a converter writes.</summary>
    public JsonShape Opaque => ShapeOf(typeof(void));

    public bool CanAssign => (_reading ??= Derive(AddSetters, Options.IncludeFields)) is not null;

    public bool PreservesReferences =>
        Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;

    public static JsonModel Of(JsonTypeInfo info)
    {
        if (info.Options.TypeInfoResolver is not null)
        {
            info.Options.MakeReadOnly();
        }

        return Resolve(info.Options, info.Type) == info
            ? Models.GetValue(info.Options, shared => new(shared, null, RuntimeFeature.IsDynamicCodeSupported))
            : new(info.Options, info, RuntimeFeature.IsDynamicCodeSupported);
    }

    public JsonTypeInfo? InfoOf(Type type) => own?.Type == type ? own : Resolve(Options, type);

    public JsonShape ShapeOf(Type type) => _shapes.GetOrAdd(type, static (type, model) => model.Describe(type), this);

    /// <summary>Gets metadata that also assigns private state; null if there is none.</summary>
    public JsonTypeInfo? ReaderOf(Type type) => CanAssign ? Resolve(_reading, type) : null;

    /// <summary>Gets metadata with the fields of types without state in properties; null if there is none.</summary>
    public JsonTypeInfo? WithFields(Type type) =>
        Options.IncludeFields ? null : Resolve(_withFields ??= Derive(RemoveOptionalFields, includeFields: true), type);

    /// <summary>Gets metadata that also writes nulls and default values; null if there is none.</summary>
    public JsonTypeInfo? WithDefaults(Type type) =>
        Resolve(_withDefaults ??= Derive(WriteDefaults, Options.IncludeFields, writeDefaults: true), type);

    public JsonDocument Parse(ReadOnlyMemory<byte> json) => JsonDocument.Parse(json, new()
    {
        AllowTrailingCommas = Options.AllowTrailingCommas,
        CommentHandling = Options.ReadCommentHandling,
        MaxDepth = Options.MaxDepth,
    });

    /// <summary>Parses what the serializer has written.</summary>
    public JsonElement ParseOwn(byte[] json) => JsonElement.Parse(json, new() { MaxDepth = Options.MaxDepth });

    // The serializer reports an error itself if it ever meets the type.
    private static JsonTypeInfo? Resolve(JsonSerializerOptions? options, Type type) => options?.TypeInfoResolver is null
        ? null
        : Attempt.OrDefault(() => options.TryGetTypeInfo(type, out JsonTypeInfo? info) ? info : null);

    private static bool IsAlike(JsonTypeInfo own, JsonTypeInfo usual) =>
        own.OriginatingResolver is not null && own.Converter.GetType() == usual.Converter.GetType()
        && own.Properties.Select(each => (each.Name, each.PropertyType))
            .SequenceEqual(usual.Properties.Select(each => (each.Name, each.PropertyType)))
        && (own.PolymorphismOptions?.DerivedTypes ?? []).SequenceEqual(usual.PolymorphismOptions?.DerivedTypes ?? []);

    private static void WriteDefaults(JsonTypeInfo info)
    {
        foreach (JsonPropertyInfo property in info.Properties.Where(each => each.ShouldSerialize is not null
            && PrivateState.ConditionOf(each.AttributeProvider) != JsonIgnoreCondition.WhenWriting))
        {
            Func<object, object?, bool> condition = property.ShouldSerialize!;
            property.ShouldSerialize = (owner, value) => condition(owner, value) || !PrivateState.HasData(value);
        }
    }

    private JsonShape Describe(Type type) => (type == typeof(void) ? null : InfoOf(type)) switch
    {
        { Kind: not JsonTypeInfoKind.None } when Nullable.GetUnderlyingType(type) is { } inner => ShapeOf(inner),

        // The serializer's metadata for a nullable union has no kind.
        { } info when Nullable.GetUnderlyingType(type) is { } inner && InfoOf(inner)?.Kind == JsonTypeInfoKind.Union
            && info.Converter.GetType().Assembly == typeof(JsonSerializer).Assembly => ShapeOf(inner),
        { Kind: JsonTypeInfoKind.Object, ElementType: not null } => Opaque,
        var info => new(this, type, info),
    };

    private JsonSerializerOptions? Derive(Action<JsonTypeInfo> modifier, bool includeFields, bool writeDefaults = false)
    {
        if (Options.TypeInfoResolver is not { } resolver
            || (own is not null && !(Resolve(Options, own.Type) is { } usual && IsAlike(own, usual))))
        {
            return null;
        }

        JsonSerializerOptions derived = new(Options)
        {
            IncludeFields = includeFields,
            DefaultIgnoreCondition = writeDefaults ? JsonIgnoreCondition.Never : Options.DefaultIgnoreCondition,
            TypeInfoResolver = resolver.WithAddedModifier(CopyOwn).WithAddedModifier(modifier),
        };
        derived.MakeReadOnly();
        return derived;
    }

    // Options that are still mutable give out new metadata each time, which the caller may have adjusted.
    private void CopyOwn(JsonTypeInfo info)
    {
        if (own?.Type != info.Type || info.Kind != JsonTypeInfoKind.Object)
        {
            return;
        }

        (info.OnDeserializing, info.OnDeserialized) = (own.OnDeserializing, own.OnDeserialized);
        (info.OnSerializing, info.OnSerialized) = (own.OnSerializing, own.OnSerialized);
        (info.NumberHandling, info.UnmappedMemberHandling) = (own.NumberHandling, own.UnmappedMemberHandling);
        if (own.CreateObject is { } create)
        {
            info.CreateObject = create;
        }

        foreach (JsonPropertyInfo from in own.Properties)
        {
            if (info.Properties.FirstOrDefault(each => each.Name == from.Name) is { } copy)
            {
                (copy.Get, copy.Set, copy.CustomConverter) = (from.Get, from.Set, from.CustomConverter);
                (copy.IsRequired, copy.NumberHandling) = (from.IsRequired, from.NumberHandling);
                if (from.ShouldSerialize is { } condition)
                {
                    copy.ShouldSerialize = condition;
                }
            }
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The options have metadata for the type.")]
    private void AddSetters(JsonTypeInfo info)
    {
        if (info.Kind == JsonTypeInfoKind.Enumerable && Sequences.ReverserOf(info.Type) is { } reverse)
        {
            info.OnDeserialized = reverse + info.OnDeserialized;
        }

        if (PrivateState.ConstructorOf(info) is { } create)
        {
            info.CreateObject = create;
        }

        for (int at = 0; at < info.Properties.Count; at++)
        {
            string name = info.Properties[at].Name;
            ShapeMember? member = ShapeOf(info.Type).Members.FirstOrDefault(each => each.Name == name);
            if (info.Properties[at].Set is not null && member?.Shape.Info is { } part
                && (part.PolymorphismOptions is not null
                    || (part.Type.IsValueType && part.Properties.Any(each => each.AssociatedParameter is not null))))
            {
                // Populating would keep the initial value's derived type, or skip a struct's constructor.
                info.Properties[at].ObjectCreationHandling = JsonObjectCreationHandling.Replace;
            }

            if (member?.Assign is null)
            {
                continue;
            }

            if (member.ReadAs is { } type && RuntimeFeature.IsDynamicCodeSupported)
            {
                info.Properties[at] = info.CreateJsonPropertyInfo(type, name);
            }

            info.Properties[at].Set = member.Assign;
            if (member.Shape is not { Kind: JsonTypeInfoKind.Object, Type.IsValueType: false })
            {
                info.Properties[at].ObjectCreationHandling = JsonObjectCreationHandling.Replace;
            }
        }
    }

    private void RemoveOptionalFields(JsonTypeInfo info)
    {
        JsonShape usual = ShapeOf(info.Type);
        foreach (JsonPropertyInfo property in usual.Info is null || usual.IsStateless ? [] : info.Properties.ToArray())
        {
            if (property is { AttributeProvider: FieldInfo, Get: not null }
                && usual.Info!.Properties.All(each => each.Name != property.Name))
            {
                info.Properties.Remove(property);
            }
        }
    }
}
