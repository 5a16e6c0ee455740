using System.Collections;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Why a value does not come back. It never shows the value.</summary>
internal sealed record Loss(string Problem, ValueMember? Member = null, Exception? Cause = null)
{
    public NotSupportedException ToException(Type type, string ignore) => new(
        $"{Member?.ToString() ?? type.Name} cannot be stored. {Problem} If a member need not be stored, mark it "
        + $"{ignore}.",
        Cause);
}

/// <summary>Compares the data of a value with that of the copy which was read from its bytes. For one use.</summary>
/// <remarks>The serializer's metadata gives the members. Without a shape, as inside a converter and for MessagePack,
/// reflection does.</remarks>
internal sealed class ValueComparison(PublicMembers members)
{
    // Getters that create objects, such as Negated, have no end.
    private const int MaxComputedLevels = 4;

    private static readonly Loss Changed = new(
        "It would be read back with another value. Give it a setter or a constructor parameter, and a type, converter "
        + "and options that keep the value.");

    private readonly Dictionary<object, object> _originals = new(ReferenceEqualityComparer.Instance);
    private int _computedLevels;

    /// <summary>Gets the use for which <see cref="DerivedMembers"/> has checked its parts of the value.</summary>
    public ValueUse? Completed { get; init; }

    /// <summary>Gets whether there is a copy. If not, pass the value twice, to find data that is not written.</summary>
    public bool HasCopy { get; init; } = true;

    /// <summary>Gets whether to look for a number or the like that cannot be written.</summary>
    public bool WritesLeaves { get; init; }

    /// <summary>Gets what checks an object that came back as untyped data.</summary>
    public Func<object, Loss?>? CheckUntyped { get; init; }

    public Loss? Compare(object? value, object? copy, JsonShape? shape)
    {
        if (value is null || copy is null || (value == copy && HasCopy))
        {
            return value == copy || value is JsonElement { ValueKind: JsonValueKind.Null } ? null : Changed;
        }

        Type type = value.GetType();
        return shape switch
        {
            null when value is string or byte[] or JsonNode && AreEqual(value, copy) => null,
            { Info: { } info } when WritesLeaves && (shape.IsLeaf || value is ValueType and IEnumerable) =>
                IsWritable(value, info) ? null : Changed,
            { IsLeaf: true } when AreEqual(value, copy) => null,
            { IsLeaf: true } when value is string text && copy is string read && text.Length == read.Length
                && read.Contains('\uFFFD') => new("Its text has half of a surrogate pair. Cut it between characters."),
            { IsLeaf: true } => CompareConverted(value, copy, shape.Info),
            _ when Sequences.IsUnset(value) || Sequences.IsUnset(copy) => value.Equals(copy) ? null : Changed,
            { Kind: JsonTypeInfoKind.Union } => CompareCases(value, copy, shape),
            { IsUntyped: true } when copy is JsonElement or JsonNode => Completed is not null
                || shape.Model.ShapeOf(type) is { Kind: JsonTypeInfoKind.None, Info: not null } ? null : Changed,
            { IsUntyped: true } or { Kind: JsonTypeInfoKind.Object } when type != shape.Type || type != copy.GetType()
                => type == copy.GetType()
                    ? Compare(value, copy, shape.Model.ShapeOf(type))
                    : CompareTypes(value, copy, shape),
            { Kind: JsonTypeInfoKind.Enumerable } when value is not IEnumerable =>
                HaveSameJson(value, copy, shape.Info, null) ? null : Changed,
            null when !(Sequences.IsSequence(type) && Sequences.IsSequence(copy.GetType()))
                && (value is Enum || PrivateState.IsFramework(copy.GetType())) => CompareBuiltIn(value, copy),
            _ => CompareOnce(value, copy, shape),
        };
    }

    private static bool AreEqual(object? value, object? copy) => (value, copy) switch
    {
        (string left, string right) => left == right,
        (DateTimeOffset left, DateTimeOffset right) => left.EqualsExact(right),
        (DateTime left, DateTime right) => left == right && left.Kind == right.Kind,
        (Uri left, Uri right) => left.OriginalString == right.OriginalString,
        (byte[] left, byte[] right) => left.AsSpan().SequenceEqual(right),
        (JsonElement left, JsonElement right) => left.ValueKind == right.ValueKind
            && (left.ValueKind == JsonValueKind.Undefined || JsonElement.DeepEquals(left, right)),
        (JsonNode left, JsonNode right) => JsonNode.DeepEquals(left, right),
        _ => Equals(value, copy),
    };

    private static JsonElement JsonOf(object value, JsonTypeInfo? info, string? member) => info is null ? default
        : Attempt.OrDefault(() => JsonSerializer.SerializeToElement(value, info)) is var all && member is null ? all
        : all.Member(member);

    // A member's own number handling may forbid the names that the options allow.
    private static bool IsWritable(object value, JsonTypeInfo info) =>
        JsonOf(value, info, null) is { ValueKind: not JsonValueKind.Undefined } json
        && (value is string || $"{json}" is not ("NaN" or "Infinity" or "-Infinity"));

    // If the value itself is never written the same way twice, as with encryption, its JSON proves nothing.
    private static bool HaveSameJson(object value, object copy, JsonTypeInfo? info, string? member) =>
        JsonOf(value, info, member) is var json
        && (AreEqual(json, JsonOf(copy, info, member)) || !AreEqual(json, JsonOf(value, info, member)));

    // A serializer may change the type of what it reads, but a member that it skips has only its initial value.
    private static bool HasOtherType(ValueMember unwritten, object owner, object ownerCopy) =>
        unwritten.IsAssigned && Attempt.OrDefault(() =>
            (unwritten.Get!(owner)?.GetType(), unwritten.Get(ownerCopy)?.GetType()) is ({ } type, { } other)
            && type != other && !(Sequences.IsSequence(type) && Sequences.IsSequence(other)));

    // The application's converter chooses the precision of a time or a fraction.
    private Loss? CompareConverted(object value, object copy, JsonTypeInfo? info) =>
        (value is DateTime or DateTimeOffset or TimeOnly or TimeSpan or float or double or decimal
            ? null
            : Compare(value, copy, null))
        ?? (HaveSameJson(value, copy, info, null) ? null : Changed);

    private Loss? CompareBuiltIn(object value, object copy) => value switch
    {
        _ when value.GetType() != copy.GetType() =>
            PrivateState.IsFramework(value.GetType()) ? null : CheckUntyped?.Invoke(value),
        _ when Sequences.PartsOfTuple(value) is { } parts =>
            CompareEntries(parts, Sequences.PartsOfTuple(copy)!, null),

        // MessagePack converts a local time to UTC.
        DateTime time => time.Equals(copy) || time.ToUniversalTime().Equals(copy) ? null : Changed,
        _ => AreEqual(value, copy) || (value is not IComparable && $"{value}" == $"{copy}") ? null : Changed,
    };

    private Loss? CompareCases(object value, object copy, JsonShape union)
    {
        (JsonShape shape, object? inner) = union.Unwrap(default, value);
        (JsonShape read, object? innerCopy) = union.Unwrap(default, copy);
        return shape == read || inner is null ? Compare(inner, innerCopy, shape) : new(
            $"The {shape.Type.Name} in the union {union.Type.Name} would be read back as {read.Type.Name}. Make the "
            + "cases differ in their JSON, or correct the union's classifier.");
    }

    private Loss? CompareTypes(object value, object copy, JsonShape? shape)
    {
        if (Completed is ValueUse.Message or ValueUse.Untyped && shape is { IsUntyped: false }
            && copy.GetType().IsInstanceOfType(value))
        {
            return null;
        }

        (string type, string read) = (value.GetType().Name, copy.GetType().Name);
        ValueMember? lost = members.FindData(value, members.Of(copy.GetType()).Select(known => known.CodeName));
        string remedy = members == PublicMembers.Json ? $"[JsonDerivedType(typeof({type}), \"NAME\")]" : "[Union]";
        return !copy.GetType().IsInstanceOfType(value) ? Changed : new(
            $"The {type} would be read back as {read}{(lost is null ? "" : $", without {lost}")}. Add {remedy} to "
            + $"{read}, or declare the value as {type}.");
    }

    // Preserved references may form cycles.
    private Loss? CompareOnce(object value, object copy, JsonShape? shape)
    {
        if (_originals.GetValueOrDefault(copy) == value)
        {
            return null;
        }

        RuntimeHelpers.EnsureSufficientExecutionStack();
        _originals[copy] = value;
        Loss? loss = shape?.Kind != JsonTypeInfoKind.Object && value is IEnumerable items && copy is IEnumerable copies
            ? CompareCollections(items, copies, shape)
            : value.GetType() == copy.GetType() ? CompareObjects(value, copy, shape) : CompareTypes(value, copy, shape);
        if (loss is not null)
        {
            _originals.Remove(copy);
        }

        return loss;
    }

    private Loss? CompareObjects(object value, object copy, JsonShape? shape)
    {
        foreach (ValueMember member in shape?.Members ?? members.Of(value.GetType()))
        {
            if (CompareMember(member, value, copy, shape) is { } loss)
            {
                return loss;
            }
        }

        if (shape is null || (!HasCopy && shape.Fields.Length > 0 && shape.LacksFields))
        {
            return null;
        }

        // A type of .NET, such as StringBuilder, may show its state in no member.
        return shape.Fields.Length > 0 && FindUnwritten(shape.Fields, value, copy) is { } field
            ? new("The serializer's options leave out fields. Mark it [JsonInclude].", field)
            : shape.IsBuiltIn && $"{value}" != $"{copy}" ? Changed : null;
    }

    private Loss? CompareMember(ValueMember member, object owner, object ownerCopy, JsonShape? ownerShape)
    {
        if (member.Get is not { } get || (!member.IsAssigned && _computedLevels == MaxComputedLevels)
            || Attempt.Run(owner, get, out object? value) is not null)
        {
            return null;
        }

        var known = member as ShapeMember;
        _computedLevels += member.IsAssigned ? 0 : 1;
        object? copy = value;
        Loss? loss = HasCopy && Attempt.Run(ownerCopy, get, out copy) is not null ? Changed
            : Compare(value, copy, known?.Shape) ?? (known?.Shape is { Info: null } && !AreEqual(value, copy)
                && (JsonOf(owner, ownerShape!.Info, known.Name).ValueKind == JsonValueKind.Undefined
                    || !HaveSameJson(owner, ownerCopy, ownerShape.Info, known.Name)) ? Changed : null);

        // A member whose value changes by itself reads the clock.
        bool isKept = loss is null || (!WritesLeaves && member.MayDiffer?.Invoke(ownerCopy) == true)
            || (known is { IsExtensionData: true } && !member.HasData(owner) && !member.HasData(ownerCopy))
            || (HasCopy && Compare(value, get(owner), known?.Shape) is not null);
        _computedLevels -= member.IsAssigned ? 0 : 1;
        return isKept ? null
            : loss!.Member is null || (!member.IsAssigned && HasCopy) ? loss with { Member = member } : loss;
    }

    private ValueMember? FindUnwritten(ValueMember[] unwritten, object value, object copy) =>
        Array.Find(unwritten, member => HasCopy && value.GetType() == copy.GetType()
            ? CompareMember(member, value, copy, null) is not null || HasOtherType(member, value, copy)
            : !WritesLeaves && member.IsAssigned && member.HasData(value));

    private Loss? CompareCollections(IEnumerable value, IEnumerable copy, JsonShape? shape)
    {
        ValueMember? own = FindUnwritten(members.Of(value.GetType()), value, copy);
        if (own is not null || (shape is { Model.SeesCode: false } && Sequences.MayAddFields(value.GetType())))
        {
            string hidden = own is null ? "may have fields that Native AOT cannot compare, and " : "";
            return new(
                $"{value.GetType().Name} {hidden}is a collection, of which only the elements are written. Make them a "
                + "property of a class that is not a collection.",
                own);
        }

        bool isKeyed = shape?.Kind == JsonTypeInfoKind.Dictionary
            || (shape is null && value is IDictionary && copy is IDictionary);
        Entry[] items = Sequences.EntriesOf(value, isKeyed);
        Entry[] copies = HasCopy ? Sequences.EntriesOf(copy, isKeyed) : items;
        Loss? loss = CompareEntries(items, copies, shape?.Element);
        if (loss is not null && items.Length == copies.Length && HasCopy)
        {
            Loss? unordered = CompareUnordered(items, copies, shape?.Element);
            loss = isKeyed || Sequences.IsUnordered(value.GetType()) ? unordered : unordered is null ? Changed : loss;
        }

        // A query may give other elements each time, or none after the first.
        bool isQuery = loss is not null && HasCopy && value is IEnumerator && (items.Length == 0
            || CompareEntries(items, Sequences.EntriesOf(value, isKeyed), shape?.Element) is not null);
        return isQuery ? null : loss;
    }

    private Loss? CompareEntries(ReadOnlySpan<Entry> items, ReadOnlySpan<Entry> copies, JsonShape? shape)
    {
        Loss? loss = items.Length == copies.Length ? null : Changed;
        for (int at = 0; loss is null && at < items.Length; at++)
        {
            loss = Equals(items[at].Key, copies[at].Key) || Compare(items[at].Key, copies[at].Key, null) is null
                ? Compare(items[at].Value, copies[at].Value, shape)
                : Changed;
        }

        return loss;
    }

    // Sorted by their text, nearly all elements match at the first try.
    private Loss? CompareUnordered(Entry[] items, Entry[] copies, JsonShape? shape)
    {
        List<Entry> rest = [.. copies.OrderBy(TextOf, StringComparer.Ordinal)];
        foreach (Entry item in items.OrderBy(TextOf, StringComparer.Ordinal).Reverse())
        {
            int at = rest.FindLastIndex(other => CompareEntries([item], [other], shape) is null);
            if (at < 0)
            {
                return CompareEntries([item], [rest[^1]], shape);
            }

            rest.RemoveAt(at);
        }

        return null;

        string TextOf(Entry entry) =>
            $"{entry.Key ?? (shape?.Info is null ? entry.Value : JsonOf(entry.Value!, shape.Info, null))}";
    }
}
