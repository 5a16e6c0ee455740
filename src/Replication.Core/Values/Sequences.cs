using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Replication.Values;

/// <summary>An element of a collection. Only that of a dictionary has a key.</summary>
internal readonly record struct Entry(object? Key, object? Value);

/// <summary>Reads and changes collections whose element type is known only at run time.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "An interface that was trimmed is not used.")]
internal static class Sequences
{
    private static readonly ConcurrentDictionary<Type, bool> WithOwnFields = new();

    public static bool IsSequence(Type type) => type != typeof(string) && typeof(IEnumerable).IsAssignableFrom(type);

    public static bool IsEmpty(object? value) =>
        value is IEnumerable items and not string && !items.Cast<object>().Any();

    /// <summary>Gets whether a struct cannot be enumerated, such as a default immutable array.</summary>
    public static bool IsUnset(object value) => value is ValueType and IEnumerable items
        && Attempt.Run(items, each => each.GetEnumerator(), out _) is not null;

    public static Type? ElementOf(Type type) => InterfaceOf(type, typeof(IEnumerable<>))?.GenericTypeArguments[0];

    public static bool AreEqual(object? left, object? right) => Equals(left, right)
        || (left is IEnumerable first && right is IEnumerable second
            && Attempt.OrDefault(() => first.Cast<object>().SequenceEqual(second.Cast<object>())));

    // Native AOT may have removed a set's interfaces.
    public static bool IsUnordered(Type type) => type.GetInterfaces().Prepend(type).Any(each =>
        PrivateState.IsFramework(each) && ((string[])["Set`", "Bag`", "Dictionary"]).Any(each.Name.Contains));

    public static Entry[] EntriesOf(IEnumerable all, bool isKeyed) => (!isKeyed
        ? all.Cast<object?>().Select(item => new Entry(null, item))
        : all is IDictionary map
            ? map.Keys.Cast<object>().Zip(map.Values.Cast<object?>(), (key, value) => new Entry(key, value))
            : all.Cast<object>().Select(pair => PartsOfTuple(pair)![0])).ToArray();

    /// <summary>Lists the parts of a tuple, or gives a key-value pair as one entry; null for other values.</summary>
    public static Entry[]? PartsOfTuple(object value) => value is ITuple tuple
        ? [.. Enumerable.Range(0, tuple.Length).Select(at => new Entry(null, tuple[at]))]
        : value.GetType() is { IsGenericType: true } type && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
            ? [new(
                Invoke(type, typeof(KeyValuePair<,>).GetMethod("get_Key"), value),
                Invoke(type, typeof(KeyValuePair<,>).GetMethod("get_Value"), value))]
            : null;

    /// <summary>Gets whether an application's collection class may have fields beside its elements. Native AOT shows
    /// only its size, which proves the absence of fields if the base class has no padding.</summary>
    public static bool MayAddFields(Type type) => WithOwnFields.GetOrAdd(type, static type =>
        !PrivateState.IsFramework(type) && !type.IsArray && !type.Name.StartsWith('<')
        && !(type.BaseType is { Name: "Object" or "List`1" or "Collection`1" or "HashSet`1" or "Dictionary`2" } origin
            && PrivateState.IsFramework(origin) && SizeOf(type) == SizeOf(origin)));

    /// <summary>Replaces the content of a collection. Returns false if it cannot be changed.</summary>
    public static bool TryFill(object target, IEnumerable items)
    {
        if (target is IList list)
        {
            if (list.IsReadOnly || list.IsFixedSize)
            {
                return false;
            }

            list.Clear();
            foreach (object? item in items)
            {
                list.Add(item);
            }

            return true;
        }

        if (InterfaceOf(target.GetType(), typeof(ICollection<>)) is not { } type
            || Invoke(type, typeof(ICollection<>).GetMethod("get_IsReadOnly"), target) is true)
        {
            return false;
        }

        Invoke(type, typeof(ICollection<>).GetMethod("Clear"), target);
        foreach (object? item in items)
        {
            Invoke(type, typeof(ICollection<>).GetMethod("Add"), target, [item]);
        }

        return true;
    }

    /// <summary>Gets what reverses a stack, which the serializer reads upside down; null for other types.</summary>
    public static Action<object>? ReverserOf(Type type)
    {
        Type? definition = type.IsGenericType ? type.GetGenericTypeDefinition() : null;
        return definition == typeof(Stack<>)
            ? Reverser(typeof(Stack<>).GetMethod("Clear"), typeof(Stack<>).GetMethod("Push"))
            : definition == typeof(ConcurrentStack<>)
            ? Reverser(typeof(ConcurrentStack<>).GetMethod("Clear"), typeof(ConcurrentStack<>).GetMethod("Push"))
            : null;

        Action<object> Reverser(MethodInfo? clear, MethodInfo? push) => stack =>
        {
            object[] items = [.. ((IEnumerable)stack).Cast<object>()];
            Invoke(type, clear, stack);
            Array.ForEach(items, item => Invoke(type, push, stack, [item]));
        };
    }

    // The first allocation of a type also fills caches.
    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "There is an instance of the type.")]
    [SuppressMessage("Usage", "CA1816", Justification = "A finalizer must not see an uninitialized object.")]
    private static long SizeOf(Type type) => Enumerable.Range(0, 2).Min(_ =>
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        GC.SuppressFinalize(RuntimeHelpers.GetUninitializedObject(type));
        return GC.GetAllocatedBytesForCurrentThread() - before;
    });

    private static Type? InterfaceOf(Type type, Type definition) => type.GetInterfaces().Prepend(type)
        .FirstOrDefault(each => each.IsGenericType && each.GetGenericTypeDefinition() == definition);

    // Unlike a lookup on the closed type, this works with Native AOT.
    private static object? Invoke(Type type, MethodInfo? open, object target, object?[]? arguments = null) =>
        ((MethodInfo)type.GetMemberWithSameMetadataDefinitionAs(open!)).Invoke(target, arguments);
}
