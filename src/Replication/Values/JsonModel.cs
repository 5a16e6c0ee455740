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
internal sealed class JsonModel
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonModel> Models = [];

    private readonly ConcurrentDictionary<Type, JsonShape> _shapes = new();
    private readonly JsonTypeInfo? _own;
    private readonly Lazy<JsonSerializerOptions?> _reading;
    private readonly Lazy<JsonSerializerOptions?> _withFields;

    /// <summary>Creates a model that is not shared.</summary>
    /// <param name="options">The options.</param>
    /// <param name="own">Metadata that may differ from what the options give for its type.</param>
    /// <param name="seesCode">Whether getters can be inspected.</param>
    public JsonModel(JsonSerializerOptions options, JsonTypeInfo? own, bool seesCode)
    {
        (Options, _own, SeesCode) = (options, own, seesCode);
        Opaque = new(this, typeof(void), null);
        _reading = new(() => Derive(AddSetters, options.IncludeFields));
        _withFields = new(() => options.IncludeFields ? null : Derive(RemoveOptionalFields, includeFields: true));
    }

    public JsonSerializerOptions Options { get; }

    public bool SeesCode { get; }

    /// <summary>Gets the shape of values that a converter writes.</summary>
    public JsonShape Opaque { get; }

    public bool CanAssign => _reading.Value is not null;

    public bool PreservesReferences =>
        Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;

    public static JsonModel Of(JsonTypeInfo info)
    {
        if (info.Options.TypeInfoResolver is not null)
        {
            info.Options.MakeReadOnly();
        }

        return Resolve(info.Options, info.Type) == info
            ? Models.GetValue(info.Options, options => new(options, null, RuntimeFeature.IsDynamicCodeSupported))
            : new(info.Options, info, RuntimeFeature.IsDynamicCodeSupported);
    }

    public JsonTypeInfo? InfoOf(Type type) => _own?.Type == type ? _own : Resolve(Options, type);

    public JsonShape ShapeOf(Type type) => _shapes.GetOrAdd(type, static (type, model) => model.Describe(type), this);

    /// <summary>Gets metadata that also assigns private state; null if there is none.</summary>
    public JsonTypeInfo? ReaderOf(Type type) => Resolve(_reading.Value, type);

    /// <summary>Gets metadata that includes the fields of types without state in properties; null if there is none.
    /// </summary>
    public JsonTypeInfo? WithFields(Type type) => Resolve(_withFields.Value, type);

    public JsonDocument Parse(ReadOnlyMemory<byte> json) => JsonDocument.Parse(json, new()
    {
        AllowTrailingCommas = Options.AllowTrailingCommas,
        CommentHandling = Options.ReadCommentHandling,
        MaxDepth = Options.MaxDepth,
    });

    private static JsonTypeInfo? Resolve(JsonSerializerOptions? options, Type type)
    {
        try
        {
            return options?.TypeInfoResolver is not null && options.TryGetTypeInfo(type, out JsonTypeInfo? info)
                ? info
                : null;
        }
        catch (Exception error) when (error is InvalidOperationException or NotSupportedException or ArgumentException)
        {
            // The serializer reports this itself if it ever meets the type.
            return null;
        }
    }

    private static bool IsAlike(JsonTypeInfo own, JsonTypeInfo usual) =>
        own.OriginatingResolver is not null && own.Converter.GetType() == usual.Converter.GetType()
        && own.Properties.Select(each => (each.Name, each.PropertyType))
            .SequenceEqual(usual.Properties.Select(each => (each.Name, each.PropertyType)))
        && (own.PolymorphismOptions?.DerivedTypes ?? []).SequenceEqual(usual.PolymorphismOptions?.DerivedTypes ?? []);

    private JsonShape Describe(Type type) => InfoOf(type) switch
    {
        { Kind: not JsonTypeInfoKind.None } when Nullable.GetUnderlyingType(type) is { } inner => ShapeOf(inner),

        // The serializer's metadata for a nullable union has no kind.
        { } info when Nullable.GetUnderlyingType(type) is { } inner && InfoOf(inner)?.Kind == JsonTypeInfoKind.Union
            && info.Converter.GetType().Assembly == typeof(JsonSerializer).Assembly => ShapeOf(inner),
        { Kind: JsonTypeInfoKind.Object, ElementType: not null } => Opaque,
        var info => new(this, type, info),
    };

    private JsonSerializerOptions? Derive(Action<JsonTypeInfo> modifier, bool includeFields)
    {
        if (Options.TypeInfoResolver is not { } resolver
            || (_own is not null && !(Resolve(Options, _own.Type) is { } usual && IsAlike(_own, usual))))
        {
            return null;
        }

        JsonSerializerOptions derived = new(Options)
        {
            IncludeFields = includeFields,
            TypeInfoResolver = resolver.WithAddedModifier(CopyOwn).WithAddedModifier(modifier),
        };
        derived.MakeReadOnly();
        return derived;
    }

    // Options that are still mutable give out new metadata each time, which the caller may have adjusted.
    private void CopyOwn(JsonTypeInfo info)
    {
        if (_own?.Type != info.Type || info.Kind != JsonTypeInfoKind.Object)
        {
            return;
        }

        (info.OnDeserializing, info.OnDeserialized) = (_own.OnDeserializing, _own.OnDeserialized);
        (info.OnSerializing, info.OnSerialized) = (_own.OnSerializing, _own.OnSerialized);
        (info.NumberHandling, info.UnmappedMemberHandling) = (_own.NumberHandling, _own.UnmappedMemberHandling);
        if (_own.CreateObject is { } create)
        {
            info.CreateObject = create;
        }

        foreach (JsonPropertyInfo own in _own.Properties)
        {
            if (info.Properties.FirstOrDefault(each => each.Name == own.Name) is { } copy)
            {
                (copy.Get, copy.Set, copy.CustomConverter) = (own.Get, own.Set, own.CustomConverter);
                (copy.IsRequired, copy.NumberHandling) = (own.IsRequired, own.NumberHandling);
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
            if (ShapeOf(info.Type).Members.FirstOrDefault(each => each.Name == name) is not { Assign: not null } member)
            {
                continue;
            }

            if (member.ReadAs is { } type && RuntimeFeature.IsDynamicCodeSupported)
            {
                info.Properties[at] = info.CreateJsonPropertyInfo(type, name);
            }

            info.Properties[at].Set = member.Assign;
            info.Properties[at].ObjectCreationHandling = JsonObjectCreationHandling.Replace;
        }
    }

    private void RemoveOptionalFields(JsonTypeInfo info)
    {
        if (info.Kind != JsonTypeInfoKind.Object || InfoOf(info.Type) is not { } usual
            || ShapeOf(info.Type).IsStateless)
        {
            return;
        }

        foreach (JsonPropertyInfo property in info.Properties.ToArray())
        {
            if (property.AttributeProvider is FieldInfo && usual.Properties.All(each => each.Name != property.Name))
            {
                info.Properties.Remove(property);
            }
        }
    }
}
