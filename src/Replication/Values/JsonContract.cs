using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Who reads a value, which decides what a write must refuse.</summary>
internal enum ValueUse
{
    /// <summary>It comes back as its declared type, so all of its state must.</summary>
    Item,

    /// <summary>As an item, but the reader names the type, which may be the derived one.</summary>
    Value,

    /// <summary>Readers have their own types, so it only has to be complete.</summary>
    Message,
}

/// <summary>Writes and reads the JSON of one type for every typed helper: what was stored comes back, or the call
/// throws. Thread-safe.</summary>
internal sealed class JsonContract
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonContract> Contracts = [];

    private readonly JsonTypeInfo _writer;
    private readonly Lazy<JsonTypeInfo> _reader;
    private readonly bool _hasDoubts;
    private readonly bool _hasUnions;
    private readonly bool _lacksDiscriminator;
    private readonly bool _needsRespelling;

    public JsonContract(JsonTypeInfo info, JsonModel model)
    {
        if (model.ShapeOf(info.Type).Reaches(shape => shape.LacksFields) && model.WithFields(info.Type) is { } wider)
        {
            (info, model) = (wider, new(wider.Options, null, model.SeesCode));
        }

        (_writer, Shape) = (info, model.ShapeOf(info.Type));
        _reader = new(() => model.ReaderOf(info.Type) ?? info);
        _hasDoubts = Shape.Reaches(shape => shape.Members.Any(member => member.Doubt != Doubt.None));
        _hasUnions = Shape.Reaches(shape => shape.Kind == JsonTypeInfoKind.Union);
        _lacksDiscriminator = Shape.Reaches(shape => shape.LacksDiscriminator);
        bool readsEitherCasing = model.Options.PropertyNameCaseInsensitive
            && (model.Options.PropertyNamingPolicy ?? JsonNamingPolicy.CamelCase) == JsonNamingPolicy.CamelCase;
        _needsRespelling = !readsEitherCasing && Shape.Reaches(shape => shape.Members.Length > 0);
    }

    public JsonShape Shape { get; }

    public static JsonContract Of(JsonTypeInfo typeInfo)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        return Contracts.GetValue(typeInfo, static info => new(info, JsonModel.Of(info)));
    }

    /// <summary>Writes only what the serializer does.</summary>
    public byte[] Serialize(object? value) => JsonSerializer.SerializeToUtf8Bytes(value, _writer);

    /// <exception cref="NotSupportedException">A member would be lost.</exception>
    public byte[] Write(object? value, ValueUse use)
    {
        byte[] json = Serialize(value);
        byte[] complete = DerivedMembers.Complete(json, value, Shape, use);

        // A part with references cannot be read alone.
        if (_hasUnions && !Shape.Model.PreservesReferences)
        {
            using JsonDocument document = Shape.Model.Parse(json);
            UnionCases.Check(new("", document.RootElement, Shape, null, value));
        }

        if (_lacksDiscriminator && (use == ValueUse.Item || (use == ValueUse.Value && !Shape.Type.IsAbstract)))
        {
            CheckCanBeCreated(json);
        }

        if (use != ValueUse.Message && _hasDoubts && TryRewrite(json, out _) is { } after
            && RoundTrip.FindLoss(Shape, json, after, () => Serialize(value), false, false) is { } member)
        {
            throw Lost(member);
        }

        return complete;
    }

    /// <summary>Reads a value.</summary>
    /// <param name="json">The stored bytes.</param>
    /// <param name="source">What the name is of, such as <c>key</c>; null to leave errors as they are.</param>
    /// <param name="name">The name, for errors.</param>
    /// <exception cref="JsonException">The bytes are not a value of the type.</exception>
    public T? Read<T>(ReadOnlyMemory<byte> json, string? source = null, string? name = null)
    {
        try
        {
            return (T?)Deserialize(json);
        }
        catch (Exception error) when (source is not null && error is not OutOfMemoryException)
        {
            // A constructor, setter or converter may throw anything.
            var parsing = error as JsonException;
            string problem = error is NotSupportedException ? "cannot be read into the type" : "is not JSON for";
            throw new JsonException(
                $"The value of {source} '{name}' {problem} {_writer.Type.Name}: {error.Message}", parsing?.Path,
                parsing?.LineNumber, parsing?.BytePositionInLine, error);
        }
    }

    /// <summary>Refuses to go on with a stored value whose state is reset when it is read.</summary>
    /// <exception cref="NotSupportedException">A member would be lost.</exception>
    public void CheckReadsBack(ReadOnlyMemory<byte> stored)
    {
        if (_hasDoubts && TryRewrite(stored, out object? read) is { } after
            && RoundTrip.FindLoss(Shape, stored, after, () => Serialize(read), true, false) is { } member)
        {
            throw Lost(member);
        }
    }

    /// <summary>Finds what a stored value has beyond its type; null if nothing.</summary>
    /// <param name="stored">The stored bytes.</param>
    /// <param name="read">The value that was read from them, before any change.</param>
    public UnknownMembers? FindUnknown(ReadOnlyMemory<byte> stored, object? read)
    {
        using JsonDocument document = Shape.Model.Parse(stored);
        if (!UnknownMembers.MayBeIn(document.RootElement, Shape))
        {
            return null;
        }

        using JsonDocument? known = TrySerialize(read) is { } json ? Shape.Model.Parse(json) : null;
        return UnknownMembers.Find(
            document.RootElement.Clone(), new("", known?.RootElement.Clone() ?? default, Shape, null, read));
    }

    /// <summary>Adds the unknown members of a stored value to the JSON of the value that follows it.</summary>
    public byte[] Keep(UnknownMembers? unknown, byte[] json, object? value, string key)
    {
        if (unknown is null)
        {
            return json;
        }

        byte[] merged = MemberMerge.Apply(unknown, json, value, Shape, key, withConverted: true);
        return unknown.HasConverted && ReadsDifferently(json, merged)
            ? MemberMerge.Apply(unknown, json, value, Shape, key, withConverted: false)
            : merged;
    }

    /// <summary>Gets the compact JSON of what is read from a value; null if that fails.</summary>
    public string? Normalize(JsonElement stored)
    {
        using JsonDocument? document = TryRewrite(JsonMarshal.GetRawUtf8Value(stored).ToArray(), out _) is { } json
            ? Shape.Model.Parse(json)
            : null;
        return document?.RootElement.Compact();
    }

    private static NotSupportedException Lost(ShapeMember member) => new(
        $"{member} cannot be read back, so its value would be lost. Give it a setter or a constructor parameter, and a "
        + "type that can be deserialized. If it need not be stored, mark it [JsonIgnore].");

    private static void Respell(JsonElement json, JsonShape declared, JsonEdits edits)
    {
        declared = declared.Unwrap(json).Shape;
        JsonShape shape = declared.DerivedFor(json) ?? declared;
        if (shape.Kind != JsonTypeInfoKind.Object || json.ValueKind != JsonValueKind.Object)
        {
            foreach (JsonPart part in shape.Element.Kind == JsonTypeInfoKind.None ? [] : declared.PartsOf(json))
            {
                Respell(part.Json, part.Shape, edits);
            }

            return;
        }

        foreach (JsonProperty property in json.EnumerateObject())
        {
            string name = property.Name;
            ShapeMember? member = shape.FindExactly(name);
            if (member is null && !declared.IsMetadata(name) && shape.Find(name) is { } other
                && !json.TryGetProperty(other.Name, out _))
            {
                edits.Rename(property, other.Name);
                member = other;
            }

            if (member is not null && property.Value.IsContainer())
            {
                Respell(property.Value, member.Shape, edits);
            }
        }
    }

    private void CheckCanBeCreated(byte[] json)
    {
        try
        {
            Deserialize(json);
        }
        catch (NotSupportedException error)
        {
            throw new NotSupportedException(
                $"The {_writer.Type.Name} could not be read back. An abstract type needs [JsonDerivedType] with a name "
                + "for each derived type or, if it is closed, [JsonPolymorphic(InferClosedTypePolymorphism = true)]. "
                + error.Message,
                error);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // It has another cause, which readers report.
        }
    }

    // Making the options ignore case would also change JsonObject members, and refuse names that differ in case.
    private ReadOnlyMemory<byte> Respelled(ReadOnlyMemory<byte> json)
    {
        using JsonDocument document = Shape.Model.Parse(json);
        JsonEdits edits = new(json);
        Respell(document.RootElement, Shape, edits);
        return edits.IsEmpty ? json : edits.ToArray();
    }

    private object? Deserialize(ReadOnlyMemory<byte> json)
    {
        json = _needsRespelling ? Respelled(json) : json;
        try
        {
            return JsonSerializer.Deserialize(json.Span, _reader.Value);
        }
        catch (Exception error) when (error is not (JsonException or OutOfMemoryException) && _reader.Value != _writer)
        {
            // A converter that only writes, for example. That does no harm if the member has its value anyway.
            object? read = JsonSerializer.Deserialize(json.Span, _writer);
            if (RoundTrip.FindLoss(Shape, json, Serialize(read), () => Serialize(read), true, true) is { } member)
            {
                throw new JsonException($"{member} cannot be read back: {error.Message}", error);
            }

            return read;
        }
    }

    // A converter may read an old name that it no longer writes. Kept, that member would override the new value.
    private bool ReadsDifferently(byte[] json, byte[] merged) =>
        TryRewrite(json, out _) is { } expected && !expected.AsSpan().SequenceEqual(TryRewrite(merged, out _))
        && expected.AsSpan().SequenceEqual(TryRewrite(json, out _));

    // A type that cannot be read at all tells its readers so.
    private byte[]? TryRewrite(ReadOnlyMemory<byte> json, out object? read)
    {
        try
        {
            read = Deserialize(json);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            read = null;
            return null;
        }

        return TrySerialize(read);
    }

    // A computed property may throw for a stored value that the update is about to correct.
    private byte[]? TrySerialize(object? value)
    {
        try
        {
            return Serialize(value);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }
}
