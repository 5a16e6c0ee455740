using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.Serialization;
using MessagePack;

namespace Replication.Values;

/// <summary>Writes MessagePack values, and refuses those whose state would not come back. The serializer leaves out
/// members that it cannot assign, and those of a derived class.</summary>
[RequiresUnreferencedCode("Uses reflection."), RequiresDynamicCode("Uses reflection.")]
internal sealed class MessagePackWriting(MessagePackSerializerOptions options)
{
    private readonly ConcurrentDictionary<Type, Member[]> _members = new();
    private readonly ConcurrentDictionary<Type, bool> _mayLose = new();

    /// <exception cref="NotSupportedException">A member would be lost.</exception>
    public byte[] Write<T>(T value)
    {
        // The serializer itself handles object and unions, and refuses other abstract types.
        Type type = value is not null && value.GetType() != typeof(T) && !typeof(T).IsAbstract && IsPlain(typeof(T))
            && FindUnwritten(value, typeof(T)) is not null ? value.GetType() : typeof(T);
        byte[] bytes = MessagePackSerializer.Serialize(type, value, options);
        if (_mayLose.GetOrAdd(type, static (type, self) => self.MayLose(type, []), this)
            && TryRead(type, bytes) is { } copy
            && FindLoss(value, copy, null, new(ReferenceEqualityComparer.Instance)) is { } member)
        {
            throw new NotSupportedException(
                $"{member} cannot be read back from MessagePack, so its value would be lost. Give it a public setter "
                + "or a constructor parameter, declare a derived class with [Union], or mark it [IgnoreMember].");
        }

        return bytes;
    }

    private static bool IsPlain(Type type) => !Sequences.IsSequence(type) && !type.IsEnum
        && !PrivateState.IsFramework(type) && !type.IsDefined(typeof(MessagePackFormatterAttribute));

    private static bool IsIgnored(MemberInfo member) => member.IsDefined(typeof(IgnoreMemberAttribute))
        || member.IsDefined(typeof(IgnoreDataMemberAttribute)) || member.IsDefined(typeof(NonSerializedAttribute))
        || (member.DeclaringType!.IsDefined(typeof(DataContractAttribute))
            && !member.IsDefined(typeof(DataMemberAttribute)));

    private static string? FindUnwritten(object value, Type declared) => PrivateState.FindUnwritten(value, name =>
        PrivateState.MembersOf(declared).Concat(PrivateState.MembersOf(value.GetType()).Where(IsIgnored))
            .Any(member => member.Name == name));

    private static Member[] Describe(Type type)
    {
        // Only its declaring type shows a property's private setter.
        ILookup<bool, MemberInfo> skipped = PrivateState.MembersOf(type)
            .Select(member => PrivateState.MembersOf(member.DeclaringType!).First(own => own.Name == member.Name))
            .ToLookup(member =>
                member is PropertyInfo { SetMethod: null or { IsPublic: false } } or FieldInfo { IsInitOnly: true });
        PrivateState state = new(type, skipped[false], skipped[true], create: null, seesCode: true);
        return
        [
            .. skipped[false].Where(member => !IsIgnored(member)).Select(member => new Member(member, false)),
            .. skipped[true].Where(member => !IsIgnored(member))
                .Where(member => state.Of(member) is { Assign: not null } or { Doubt: Doubt.State })
                .Select(member => new Member(member, true)),
        ];
    }

    private bool MayLose(Type type, HashSet<Type> seen)
    {
        if (!seen.Add(type))
        {
            return false;
        }

        Member[] members = IsPlain(type) ? _members.GetOrAdd(type, Describe) : [];
        return members.Any(member => member.IsReadOnly) || members.Select(member => member.Type)
            .Concat(type.GetCustomAttributes<UnionAttribute>(inherit: false).Select(union => union.SubType))
            .Concat(type.GenericTypeArguments).Concat(Sequences.ElementOf(type) is { } element ? [element] : [])
            .Any(inner => (IsPlain(inner) && !inner.IsSealed) || MayLose(inner, seen));
    }

    // A type that cannot be read at all tells its readers so.
    private object? TryRead(Type type, byte[] bytes)
    {
        try
        {
            return MessagePackSerializer.Deserialize(type, bytes, options);
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    // Values are compared only inside a read-only member, whose name is the owner.
    private string? FindLoss(object? value, object? copy, string? owner, HashSet<object> seen)
    {
        if (value is null || copy is null || ReferenceEquals(value, copy))
        {
            return value is not null && copy is null ? owner : null;
        }

        Type type = value.GetType();
        if (value is IEnumerable and not string && copy is IEnumerable)
        {
            object?[] items = ItemsOf(value), copies = ItemsOf(copy);
            return items.Length != copies.Length ? owner
                : items.Zip(copies, (item, same) => FindLoss(item, same, owner, seen)).FirstOrDefault(IsFound);
        }

        if (!IsPlain(type))
        {
            // The serializer converts a local time to UTC. A tuple may hold objects that have no equality.
            bool isSame = value.Equals(copy) || (value is DateTime time && time.ToUniversalTime().Equals(copy));
            return isSame || type.IsGenericType || value is not (string or ValueType) ? null : owner;
        }

        if (type != copy.GetType() && IsPlain(copy.GetType()) && FindUnwritten(value, copy.GetType()) is { } name)
        {
            return $"{type.Name}.{name}";
        }

        return !copy.GetType().IsInstanceOfType(value) || !IsPlain(copy.GetType()) || !seen.Add(value) ? null
            : _members.GetOrAdd(copy.GetType(), Describe).Select(member => FindLoss(
                member.Get(value), member.Get(copy),
                owner ?? (member.IsReadOnly ? $"{type.Name}.{member.Info.Name}" : null), seen)).FirstOrDefault(IsFound);

        static bool IsFound(string? name) => name is not null;

        static object?[] ItemsOf(object all) => [.. ((all as IDictionary)?.Values ?? (IEnumerable)all).Cast<object?>()];
    }

    private sealed record Member(MemberInfo Info, bool IsReadOnly)
    {
        public Type Type => Info is PropertyInfo property ? property.PropertyType : ((FieldInfo)Info).FieldType;

        public object? Get(object owner) =>
            Info is PropertyInfo property ? property.GetValue(owner) : ((FieldInfo)Info).GetValue(owner);
    }
}
