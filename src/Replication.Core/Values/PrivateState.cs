using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Whether a member may read back as another value than was stored.</summary>
internal enum Doubt
{
    /// <summary>It is assigned, or computed from what is assigned.</summary>
    None,

    /// <summary>It may be state or computed, because its getter cannot be inspected.</summary>
    Unknown,

    /// <summary>It shows state that may not be assigned.</summary>
    State,
}

/// <summary>How to read back a member without a public setter. Without a setter or doubt, it is computed.</summary>
internal readonly record struct ReadBack(
    Action<object, object?>? Assign, Doubt Doubt, Type? FieldType = null, Predicate<object>? MayDiffer = null);

/// <summary>Assigns the members of an application's type that a serializer writes, but skips when it reads.</summary>
/// <remarks>The types of .NET itself are never changed in this way. Native AOT has no getter code and may have no
/// fields, which leaves private setters and mutable collections.</remarks>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = Trimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = Trimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2080", Justification = Trimmed)]
internal sealed class PrivateState
{
    private const string Trimmed = "State behind a trimmed member does not read back equal, and is refused.";
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private readonly Type _type;
    private readonly Func<object>? _create;
    private readonly bool _seesCode;
    private readonly HashSet<(Type?, string)> _assigned = [];
    private readonly HashSet<(Type?, string)> _ignored = [];
    private readonly Dictionary<PropertyInfo, FieldInfo> _fields = [];

    /// <summary>Inspects a type, given the members that the serializer assigns, those that it only writes, and what
    /// creates an instance if that needs no arguments.</summary>
    public PrivateState(
        Type type, IEnumerable<MemberInfo> assigned, IEnumerable<MemberInfo> skipped, Func<object>? create,
        bool seesCode)
    {
        (_type, _create, _seesCode) = (type, create, seesCode && !IsFramework(type));
        if (!_seesCode)
        {
            return;
        }

        ILookup<bool, MemberInfo> getOnly = skipped.ToLookup(member => member is PropertyInfo { SetMethod: null });
        IEnumerable<MemberInfo> ignored = type.GetProperties(Instance)
            .Where(property => IsIgnored(property) && (property.CanWrite || IsAutomatic(property)));
        foreach (MemberInfo member in assigned.Concat(getOnly[false]).Concat(ignored))
        {
            FieldInfo[] fields = member is PropertyInfo property
                ? [.. GetterCode.FieldsOf(property) ?? []]
                : [(FieldInfo)member];
            if (fields is [var field])
            {
                _assigned.Add(NameOf(field));
                _ignored.UnionWith(IsIgnored(member) ? [NameOf(field)] : []);
            }
        }

        // Of several views of one field, the simplest is most likely the complete one.
        IEnumerable<(PropertyInfo Property, FieldInfo Field)> views =
            from property in getOnly[true].Cast<PropertyInfo>()
            let fields = UnassignedFieldsOf(property)
            where fields is [var field] && CanHold(field, property) && !IsCache(property)
            orderby IsWhole(property, fields[0]) descending, GetterCode.SizeOf(property)
            select (property, fields[0]);
        foreach ((PropertyInfo property, FieldInfo field) in views)
        {
            if (_assigned.Add(NameOf(field)))
            {
                _fields[property] = field;
            }
        }
    }

    public static bool IsFramework(Type? type) =>
        type?.Namespace is { } name && (name == "System" || name.StartsWith("System.", StringComparison.Ordinal));

    public static JsonIgnoreCondition? ConditionOf(ICustomAttributeProvider? member) =>
        (member as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition;

    public static bool IsIgnored(MemberInfo member) =>
        ConditionOf(member) is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading;

    public static bool IsAutomatic(MemberInfo member) =>
        (member as PropertyInfo)?.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) == true;

    /// <summary>Lists the public properties and fields.</summary>
    public static IEnumerable<MemberInfo> MembersOf(Type type) =>
    [
        .. type.GetProperties(BindingFlags.Instance | BindingFlags.Public)
            .Where(property => property.GetMethod?.IsPublic == true && property.GetIndexParameters().Length == 0),
        .. type.GetFields(BindingFlags.Instance | BindingFlags.Public),
    ];

    /// <summary>Gets whether a value is neither null, empty nor a default.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "Only for the default of a value type.")]
    public static bool HasData(object? value) => value is not null
        && !(value is ValueType && value.Equals(RuntimeHelpers.GetUninitializedObject(value.GetType())))
        && !Sequences.IsEmpty(value);

    /// <summary>Gets how to read back a member that the serializer only writes.</summary>
    public ReadBack Of(MemberInfo member)
    {
        if (IsFramework(member.DeclaringType!))
        {
            return new(null, Doubt.Unknown);
        }

        if (member is not PropertyInfo property)
        {
            return new(Filler(((FieldInfo)member).GetValue, ((FieldInfo)member).SetValue), Doubt.None);
        }

        if (property.SetMethod is { } setter)
        {
            return new(
                (owner, value) => setter.Invoke(owner, BindingFlags.DoNotWrapExceptions, null, [value], null),
                Doubt.None);
        }

        bool isSequence = Sequences.IsSequence(property.PropertyType);
        if (_fields.TryGetValue(property, out FieldInfo? field))
        {
            if (field.FieldType == typeof(object))
            {
                // It would become a JsonElement, even if it is a lock.
                return new(null, Doubt.State);
            }

            bool mayWrap = isSequence && _type.GetFields(Instance).Any(other => (!other.IsPublic || IsIgnored(other))
                && Sequences.IsSequence(other.FieldType) && !_assigned.Contains(NameOf(other)));
            bool isCertain = GetterCode.IsPlain(property) && field.FieldType == property.PropertyType && !mayWrap;
            Predicate<object>? followsArguments = IsAutomatic(property) ? ArgumentTestOf(field) : null;
            return new(
                Assigner(property, field, mayWrap, followsArguments), isCertain ? Doubt.None : Doubt.State,
                field.FieldType, followsArguments);
        }

        if (_seesCode && UnassignedFieldsOf(property) is { } fields)
        {
            if (IsCache(property))
            {
                // An object in a cache may be changed afterwards.
                bool isMutable = !property.PropertyType.IsValueType && property.PropertyType != typeof(string);
                return isMutable ? new(null, Doubt.Unknown) : new(null, Doubt.None, MayDiffer: _ => true);
            }

            return fields.Length > 0 ? new(null, Doubt.State) : new(null, Doubt.None, MayDiffer: owner =>
                GetterCode.FieldsOf(property)!.Any(each => IsService(each.FieldType) || _ignored.Contains(NameOf(each))
                    || (_fields.ContainsValue(each) && ArgumentTestOf(each)?.Invoke(owner) == true)));
        }

        return new(
            isSequence ? Filler(property.GetValue, null) : null, IsAutomatic(property) ? Doubt.State : Doubt.Unknown);
    }

    /// <summary>Gets what refills the collection that a getter returns, or else calls a setter.</summary>
    public Action<object, object?> Filler(Func<object, object?> get, Action<object, object?>? otherwise)
    {
        Lazy<bool?> isShared = SharingOf(get);
        return (owner, value) =>
        {
            if (!TryFill(ResultOf(() => get(owner)), value, isShared))
            {
                otherwise?.Invoke(owner, value);
            }
        };
    }

    private static (Type?, string) NameOf(FieldInfo field) => (field.DeclaringType, field.Name);

    private static bool IsService(Type type) => type == typeof(object) || type == typeof(Lock)
        || type == typeof(TimeProvider) || type.IsSubclassOf(typeof(Delegate))
        || (type.IsInterface && !Sequences.IsSequence(type));

    private static bool IsWhole(PropertyInfo property, FieldInfo field) =>
        GetterCode.IsPlain(property) || field.Name.EndsWith(property.Name, StringComparison.OrdinalIgnoreCase);

    private static bool CanHold(FieldInfo field, PropertyInfo property) => field.FieldType == property.PropertyType
        || (Sequences.IsSequence(field.FieldType) && Sequences.IsSequence(property.PropertyType)
            && Sequences.ElementOf(field.FieldType) == Sequences.ElementOf(property.PropertyType));

    /// <summary>Gets the non-public constructor of a class that the serializer cannot create; otherwise null.</summary>
    public static Func<object>? ConstructorOf(JsonTypeInfo info) =>
        info is { Kind: JsonTypeInfoKind.Object, CreateObject: null, Type.IsAbstract: false }
        && (info.ConstructorAttributeProvider is not ConstructorInfo chosen
            || chosen.GetParameters().Length > info.Properties.Count(each => each.AssociatedParameter is not null))
        && info.Type.GetConstructor(BindingFlags.Instance | BindingFlags.NonPublic, Type.EmptyTypes) is { } hidden
            ? () => hidden.Invoke(null)
            : null;

    // Initial items may be those of a static collection, which must not change.
    private static bool TryFill(object? target, object? value, Lazy<bool?> isShared) =>
        target is IEnumerable and not (string or ValueType) && value is IEnumerable items
        && (Sequences.AreEqual(target, items)
            || (!(isShared.Value ?? !Sequences.IsEmpty(target)) && Sequences.TryFill(target, items)));

    // The application's code runs on an object that is not complete yet. If it throws, the exception is the result.
    private static object? ResultOf(Func<object?> call) => Attempt.Run(call, it => it(), out object? value) ?? value;

    private Lazy<bool?> SharingOf(Func<object, object?> get) => new(() => _create is null
        ? null
        : ResultOf(() => get(_create())) is { } first && ReferenceEquals(first, ResultOf(() => get(_create()))));

    // It stores what it computes from assigned fields, as in "Label => field ??= First + Last".
    private bool IsCache(PropertyInfo property) => UnassignedFieldsOf(property) is { Length: > 0 } own
        && GetterCode.FieldsOf(property)!.Count > own.Length
        && GetterCode.FieldsOf(property, written: true)!.IsSupersetOf(own);

    private FieldInfo[]? UnassignedFieldsOf(PropertyInfo property) => GetterCode.FieldsOf(property)?
        .Where(field => !_assigned.Contains(NameOf(field))
            && (field.FieldType == property.PropertyType || !IsService(field.FieldType)))
        .ToArray();

    private Action<object, object?> Assigner(
        PropertyInfo property, FieldInfo field, bool mayWrap, Predicate<object>? followsArguments)
    {
        Lazy<bool?> isShared = SharingOf(field.GetValue);
        bool isPlain = GetterCode.IsPlain(property);
        bool isSequence = Sequences.IsSequence(field.FieldType) && field.FieldType != typeof(byte[]);
        return (owner, value) =>
        {
            object? initial = field.GetValue(owner);
            if (initial is null && isSequence && !isPlain)
            {
                // The getter may create the collection, with its comparer.
                ResultOf(() => property.GetValue(owner));
                initial = field.GetValue(owner);
            }

            if ((isSequence && (value is null || Sequences.AreEqual(initial, value)))
                || followsArguments?.Invoke(owner) == true || (isSequence && TryFill(initial, value, isShared)))
            {
                return;
            }

            // Replacing a read-only wrapper would cut it off from the collection that the type changes.
            bool isWrapper = mayWrap && initial?.GetType().Namespace == "System.Collections.ObjectModel";
            if (!isWrapper && (value is null || field.FieldType.IsInstanceOfType(value)))
            {
                field.SetValue(owner, value);
                if (!isPlain && !isSequence && !Equals(ResultOf(() => property.GetValue(owner)), value))
                {
                    field.SetValue(owner, initial);
                }
            }
        };
    }

    // Recognizes "Total { get; } = Price * Count". After a "with", the stored value is stale and the new one is right.
    private Predicate<object>? ArgumentTestOf(FieldInfo field)
    {
        ConstructorInfo[] constructors =
        [
            .. _type.GetConstructors(Instance)
                .Where(each => each.GetParameters() is not [var copied] || copied.ParameterType != _type),
        ];
        if (_create is not null || constructors is not [var constructor])
        {
            return null;
        }

        PropertyInfo?[] sources = Array.ConvertAll(constructor.GetParameters(), parameter => MembersOf(_type)
            .OfType<PropertyInfo>()
            .FirstOrDefault(each => each.Name.Equals(parameter.Name, StringComparison.OrdinalIgnoreCase)));
        return owner =>
        {
            // In this order, the tick of a clock cannot look like the effect of an argument.
            object? value = field.GetValue(owner);
            object? blank = ResultOf(() => field.GetValue(constructor.Invoke(new object?[sources.Length])));
            return !Sequences.IsEmpty(value) && !Sequences.AreEqual(value, blank) && Sequences.AreEqual(value, ResultOf(
                () => field.GetValue(constructor.Invoke(Array.ConvertAll(sources, each => each?.GetValue(owner))))));
        };
    }
}
