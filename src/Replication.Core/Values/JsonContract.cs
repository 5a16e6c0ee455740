using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Who reads a value, which decides what a write must refuse.</summary>
internal enum ValueUse
{
    /// <summary>It comes back as its declared type.</summary>
    Item,

    /// <summary>As an item, but the reader names the type, which may be the derived one.</summary>
    Value,

    /// <summary>Readers have their own types, so each derived part comes back as its actual type.</summary>
    Message,

    /// <summary>It is declared as object, and comes back as JSON. That only has to be complete.</summary>
    Untyped,
}

/// <summary>Writes and reads the JSON of one type for every typed helper: what was stored comes back, or the call
/// throws. Thread-safe.</summary>
internal sealed class JsonContract
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonContract> Contracts = [];

    private readonly JsonTypeInfo _writer;
    private readonly JsonTypeInfo? _polymorphicBase;
    private readonly bool _hasDoubts;
    private readonly bool _lacksDiscriminator;
    private readonly bool _needsRespelling;
    private readonly bool _respellsOwnJson;

    public JsonContract(JsonTypeInfo info, JsonModel model)
    {
        if (model.ShapeOf(info.Type).Reaches(shape => shape.LacksFields) && model.WithFields(info.Type) is { } wider)
        {
            (info, model) = (wider, new(wider.Options, null, model.SeesCode));
        }

        (_writer, Shape) = (info, model.ShapeOf(info.Type));
        for (Type? at = info.Type.BaseType; at is not null && Shape.Discriminator is null; at = at.BaseType)
        {
            _polymorphicBase ??= model.InfoOf(at) is { PolymorphismOptions: { } all } parent
                && all.DerivedTypes.Any(each => each.DerivedType == info.Type) ? parent : null;
        }

        _hasDoubts = Shape.Reaches(shape => shape.Members.Any(member => member.Doubt != Doubt.None));
        _lacksDiscriminator = Shape.Reaches(shape => shape.LacksDiscriminator);
        _needsRespelling = Shape.Reaches(shape => shape.HasOtherSpellings);
        _respellsOwnJson = _needsRespelling && Shape.Reaches(shape => shape.HoldsUnknown);
    }

    public JsonShape Shape { get; }

    private JsonTypeInfo Reader => field ??= Shape.Model.ReaderOf(_writer.Type) ?? _writer;

    public static JsonContract Of(JsonTypeInfo typeInfo)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        return Contracts.GetValue(typeInfo, static info => new(info, JsonModel.Of(info)));
    }

    /// <summary>Writes only what the serializer does.</summary>
    public byte[] Serialize(object? value) => JsonSerializer.SerializeToUtf8Bytes(value, _writer);

    /// <summary>Writes a value, and checks that it reads back equal. The depth counts the enclosing values.</summary>
    /// <exception cref="NotSupportedException">It would not come back.</exception>
    /// <exception cref="ArgumentException">JSON has no form for a member's value, such as NaN.</exception>
    public byte[] Write(object? value, ValueUse use, int depth = 0)
    {
        if (use == ValueUse.Message && depth == 0 && _polymorphicBase is { } named && value?.GetType() == _writer.Type
            && Attempt.OrDefault(() => Of(named).Write(value, use)) is { } tagged
            && ReadBack(tagged, value, use) is null)
        {
            // Readers may name the base class, which needs the discriminator.
            return tagged;
        }

        try
        {
            // The options may leave out a null or a default, which the member's initial value would replace.
            return TryWrite(_writer, value, use, depth, out byte[] json) is not null
                && TryWrite(Shape.Model.WithDefaults(_writer.Type) ?? _writer, value, use, depth, out json) is { } loss
                ? throw (loss.Cause is null ? loss : Explain(loss, json)).ToException(_writer.Type, "[JsonIgnore]")
                : json;
        }
        catch (Exception error) when (error is ArgumentException or JsonException or InvalidOperationException
            && depth == 0 && Attempt.OrDefault(() => FindUnwritable(value)) is { } member)
        {
            throw new ArgumentException($"{member} cannot be stored. {error.Message}", error);
        }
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
            return (T?)Deserialize(json, _needsRespelling);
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
        if (_hasDoubts && TryRead(stored, _needsRespelling, out object? read) is null
            && StoredState.FindLoss(Shape, stored, () => TrySerialize(read), nothingAssigned: false) is { } member)
        {
            throw new Loss("Reading it loses its stored value. Give it a setter or a constructor parameter.", member)
                .ToException(_writer.Type, "[JsonIgnore]");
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

        JsonElement known = TrySerialize(read) is { } json ? Shape.Model.ParseOwn(json) : default;
        return UnknownMembers.Find(document.RootElement.Clone(), new("", known, Shape, null, read));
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
    public string? Normalize(JsonElement stored) =>
        TryRewrite(JsonMarshal.GetRawUtf8Value(stored).ToArray()) is { } it ? Shape.Model.ParseOwn(it).Compact() : null;

    private static bool CanRead(JsonShape shape, string json) =>
        shape.Info is null || Of(shape.Info).TryRead(Encoding.UTF8.GetBytes(json), false, out _) is null;

    // A member with a converter or number handling of its own can only be read as a part of its owner.
    private static ShapeMember? FindUnreadable(JsonPart part) => part.Shape.PartsOf(part.Json)
        .Where(inner => inner.Member?.IsAssigned != false).OrderBy(inner => inner.Declared.Info is null)
        .Where(inner => inner.Declared.Info is null
            ? !CanRead(part.Shape, Alone(inner))
            : !CanRead(inner.Declared, inner.Json.GetRawText())
                && !(inner is { Declared.IsLeaf: true, Member: not null } && CanRead(part.Shape, Alone(inner))))
        .Select(inner => FindUnreadable(inner) ?? inner.Member).FirstOrDefault() ?? FindUnassignable(part);

    // A value may be readable by itself, but not into its member, for example if that is populated.
    private static ShapeMember? FindUnassignable(JsonPart part) =>
        (part.Shape.DerivedFor(part.Json) ?? part.Shape) is { Kind: JsonTypeInfoKind.Object } owner
        && CanRead(owner, "{}")
            ? part.Shape.PartsOf(part.Json).Where(inner => !CanRead(owner, Alone(inner)))
                .Select(inner => inner.Member).FirstOrDefault()
            : null;

    private static string Alone(JsonPart member) =>
        $"{{\"{JsonEncodedText.Encode(member.Name)}\":{member.Json.GetRawText()}}}";

    private Loss? TryWrite(JsonTypeInfo writer, object? value, ValueUse use, int depth, out byte[] json)
    {
        byte[] written = json = JsonSerializer.SerializeToUtf8Bytes(value, writer);
        if (use != ValueUse.Untyped && !(use == ValueUse.Message && _lacksDiscriminator)
            && ReadBack(written, value, completed: null) is null)
        {
            return null;
        }

        DerivedMembers derived = new(written, depth);
        bool isChecked = derived.Complete(value, Shape, use, out json);
        bool hasReader = use != ValueUse.Untyped && !derived.HasAbstractPart;
        Loss? loss = hasReader && !isChecked ? ReadBack(written, value, use) : null;
        return isChecked || (hasReader && (use == ValueUse.Item || !IsWriteOnly(loss?.Cause)))
            ? loss
            : new ValueComparison(PublicMembers.Json) { Completed = use, HasCopy = false }.Compare(value, value, Shape);
    }

    private ValueMember? FindUnwritable(object? value) =>
        new ValueComparison(PublicMembers.Json) { HasCopy = false, WritesLeaves = true }
            .Compare(value, value, Shape)?.Member;

    private Loss? ReadBack(byte[] json, object? value, ValueUse? completed) =>
        TryRead(json, _respellsOwnJson, out object? copy) is { } error
            ? new($"It cannot be read back: {error.Message}", Cause: error)
            : new ValueComparison(PublicMembers.Json) { Completed = completed }.Compare(value, copy, Shape);

    // No reader can name an anonymous type. A context that was generated only for serialization lists no members.
    private bool IsWriteOnly(Exception? error) => error is not null && Shape.Reaches(shape =>
        shape.Type.Name.StartsWith("<>f__AnonymousType", StringComparison.Ordinal)
        || (error is InvalidOperationException && shape is { Kind: JsonTypeInfoKind.Object, Members: [] }
            && shape.Info!.OriginatingResolver is JsonSerializerContext));

    private Loss Explain(Loss unreadable, byte[] json)
    {
        ShapeMember? member = FindUnreadable(new("", Shape.Model.ParseOwn(json), Shape, null, null));
        string remedy = (member?.Shape ?? Shape).Reaches(each => each.LacksDiscriminator)
            ? "An abstract type needs [JsonDerivedType] with a name for each derived type or, if it is closed, "
                + "[JsonPolymorphic(InferClosedTypePolymorphism = true)]."
            : (member?.Shape ?? Shape).Reaches(each => each.Kind == JsonTypeInfoKind.Union)
            ? "A union with two object cases needs a classifier, set with [JsonUnion]. A number beside a string needs "
                + "[JsonNumberHandling(JsonNumberHandling.Strict)] on the union."
            : "Give it a type that the serializer can create, or a converter.";
        return unreadable with { Problem = $"{unreadable.Problem} {remedy}", Member = member };
    }

    private object? Deserialize(ReadOnlyMemory<byte> json, bool respell)
    {
        json = respell ? MemberNames.Respell(json, Shape) : json;
        try
        {
            return JsonSerializer.Deserialize(json.Span, Reader);
        }
        catch (Exception error) when (error is not (JsonException or OutOfMemoryException) && Reader != _writer)
        {
            // A converter that only writes, for example. That does no harm if the member has its value anyway.
            object? read = JsonSerializer.Deserialize(json.Span, _writer);
            if (StoredState.FindLoss(Shape, json, () => Serialize(read), nothingAssigned: true) is { } member)
            {
                throw new JsonException($"{member} cannot be read back: {error.Message}", error);
            }

            return read;
        }
    }

    // A converter may read an old name that it no longer writes. Kept, that member would override the new value.
    private bool ReadsDifferently(byte[] json, byte[] merged) =>
        TryRewrite(json) is { } expected && !expected.AsSpan().SequenceEqual(TryRewrite(merged))
        && expected.AsSpan().SequenceEqual(TryRewrite(json));

    private byte[]? TryRewrite(ReadOnlyMemory<byte> json) =>
        TryRead(json, _needsRespelling, out object? read) is null ? TrySerialize(read) : null;

    private Exception? TryRead(ReadOnlyMemory<byte> json, bool respell, out object? read) =>
        Attempt.Run((self: this, json, respell), static it => it.self.Deserialize(it.json, it.respell), out read);

    // A computed property may throw for a stored value that the update is about to correct.
    private byte[]? TrySerialize(object? value) => Attempt.OrDefault(() => Serialize(value));
}
