using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.Serialization;
using MessagePack;

namespace Replication.Values;

/// <summary>Writes MessagePack values, and refuses those that do not read back equal.</summary>
[RequiresUnreferencedCode("Uses reflection."), RequiresDynamicCode("Uses reflection.")]
internal sealed class MessagePackWriting(MessagePackSerializerOptions options)
{
    private readonly PublicMembers _members = new(member => member.IsDefined(typeof(IgnoreMemberAttribute))
        || member.IsDefined(typeof(IgnoreDataMemberAttribute)) || member.IsDefined(typeof(NonSerializedAttribute))
        || (member.DeclaringType!.IsDefined(typeof(DataContractAttribute))
            && !member.IsDefined(typeof(DataMemberAttribute))));

    /// <exception cref="NotSupportedException">The value would not come back.</exception>
    public byte[] Write<T>(T value, ValueUse use)
    {
        // A derived class is written whole, as in JSON. The serializer itself handles abstract types.
        Type type = typeof(T), actual = value?.GetType() ?? type;
        if (actual != type && !type.IsAbstract && !PrivateState.IsFramework(type) && !Sequences.IsSequence(type)
            && !type.IsDefined(typeof(MessagePackFormatterAttribute))
            && (use == ValueUse.Message || _members.Of(actual).Length > _members.Of(type).Length))
        {
            type = actual;
        }

        byte[] bytes = MessagePackSerializer.Serialize(type, value, options);
        return Check(value, type, bytes) is { } loss ? throw loss.ToException(type, "[IgnoreMember]") : bytes;
    }

    private Loss? Check(object? value, Type type, byte[] bytes) =>
        Attempt.Run(bytes, it => MessagePackSerializer.Deserialize(type, it, options), out object? copy) is { } error
            ? new($"It cannot be read back: {error.GetBaseException().Message}", Cause: error)
            : new ValueComparison(_members) { CheckUntyped = CheckUntyped }.Compare(value, copy, null);

    private Loss? CheckUntyped(object value) =>
        Check(value, value.GetType(), MessagePackSerializer.Serialize(value.GetType(), value, options));
}
