using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Replication.Values;

/// <summary>Changes collections through their public methods, when the element type is known only at run time.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "An interface that was trimmed is not used.")]
internal static class Sequences
{
    public static bool IsSequence(Type type) => type != typeof(string) && typeof(IEnumerable).IsAssignableFrom(type);

    public static bool IsEmpty(object? value) =>
        value is IEnumerable items and not string && !items.Cast<object>().Any();

    public static Type? ElementOf(Type type) => InterfaceOf(type, typeof(IEnumerable<>))?.GenericTypeArguments[0];

    public static bool AreEqual(object? left, object? right) => Equals(left, right)
        || (left is IEnumerable first && right is IEnumerable second
            && first.Cast<object>().SequenceEqual(second.Cast<object>()));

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
        if (definition == typeof(Stack<>))
        {
            return Reverser(typeof(Stack<>).GetMethod("Clear"), typeof(Stack<>).GetMethod("Push"));
        }

        return definition == typeof(ConcurrentStack<>)
            ? Reverser(typeof(ConcurrentStack<>).GetMethod("Clear"), typeof(ConcurrentStack<>).GetMethod("Push"))
            : null;

        Action<object> Reverser(MethodInfo? clear, MethodInfo? push) => stack =>
        {
            object[] items = [.. ((IEnumerable)stack).Cast<object>()];
            Invoke(type, clear, stack);
            Array.ForEach(items, item => Invoke(type, push, stack, [item]));
        };
    }

    private static Type? InterfaceOf(Type type, Type definition) => type.GetInterfaces().Prepend(type)
        .FirstOrDefault(each => each.IsGenericType && each.GetGenericTypeDefinition() == definition);

    // Unlike a lookup on the closed type, this works with Native AOT.
    private static object? Invoke(Type type, MethodInfo? open, object target, object?[]? arguments = null) =>
        ((MethodInfo)type.GetMemberWithSameMetadataDefinitionAs(open!)).Invoke(target, arguments);
}
