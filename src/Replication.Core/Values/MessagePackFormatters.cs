using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using MessagePack;
using SerializerFoundation;

namespace Replication.Values;

/// <summary>Chooses the formatters of users' values, so that every stored value reads as it did when written.</summary>
[RequiresUnreferencedCode("Uses reflection."), RequiresDynamicCode("Uses reflection.")]
internal sealed class MessagePackFormatters : MessagePackFormatterFactory
{
    // Stored values have these as maps of their members, where the package now writes arrays.
    private static readonly Type[] Maps =
    [
        typeof(Vector2), typeof(Vector3), typeof(Vector4), typeof(Quaternion), typeof(Plane), typeof(Matrix3x2),
        typeof(Matrix4x4),
    ];

    // Stored values can have members of the two types whose factories are obsolete.
#pragma warning disable CS0618
    private readonly MessagePackFormatterFactory _standard =
        Combine(new TypeFormatterFactory(), new ExpandoObjectFormatterFactory(), Default.WithContractless());
#pragma warning restore CS0618

    private readonly ReflectionFormatterFactory _reflection = new(annotatedOnly: false);

    /// <summary>Gets options that also accept null in any member, and values that lack a later member.</summary>
    public static MessagePackSerializerOptions Options { get; } = new(
        new MessagePackFormatterResolver(new MessagePackFormatters())
        {
            ValidateNullableAnnotations = false,
            ValidateRequiredMembers = false,
        });

    public override object? CreateFormatter<TWriteBuffer, TReadBuffer>(Type type) => Wrap(
        FactoryOf(type).CreateFormatter<TWriteBuffer, TReadBuffer>(type),
        typeof(TWriteBuffer), typeof(TReadBuffer), type);

    public override object? CreateFormatter(Type writeBufferType, Type readBufferType, Type valueType) => Wrap(
        FactoryOf(valueType).CreateFormatter(writeBufferType, readBufferType, valueType),
        writeBufferType, readBufferType, valueType);

    private MessagePackFormatterFactory FactoryOf(Type type)
    {
        MessagePackKeys.Check(type);

        // A generated formatter ignores the initializer of an init member that the stored value lacks.
        return Maps.Contains(type) || (!type.IsAbstract && IsAnnotated(type)) ? _reflection : _standard;
    }

    private static bool IsAnnotated(Type type) =>
        type.IsDefined(typeof(MessagePackObjectAttribute), inherit: false)
        && !type.IsDefined(typeof(MessagePackFormatterAttribute), inherit: false);

    // The package has faster paths for its own formatters of primitives and strings.
    private static object? Wrap(object? formatter, Type writeBuffer, Type readBuffer, Type type) =>
        formatter is null || Type.GetTypeCode(type) != TypeCode.Object
            ? formatter
            : Activator.CreateInstance(
                typeof(Replacing<,,>).MakeGenericType(writeBuffer, readBuffer, type),
                formatter, type.IsAbstract && IsAnnotated(type));

    /// <summary>Reads into a new object. The package fills the one from a member's initializer, and if that is a shared
    /// default, one read changes every value that has it.</summary>
    private sealed class Replacing<TWriteBuffer, TReadBuffer, T>(
        IMessagePackFormatter<TWriteBuffer, TReadBuffer, T> formatter, bool isUnion)
        : IMessagePackFormatter<TWriteBuffer, TReadBuffer, T>
        where TWriteBuffer : struct, IWriteBuffer, allows ref struct
        where TReadBuffer : struct, IReadBuffer, allows ref struct
    {
        public void Initialize(MessagePackFormatterResolver resolver) => formatter.Initialize(resolver);

        public void Serialize(ref TWriteBuffer buffer, ref SerializeState state, T value) =>
            formatter.Serialize(ref buffer, ref state, value);

        public void Deserialize(ref TReadBuffer buffer, ref DeserializeState state, ref T value)
        {
            value = default!;
            if (isUnion && buffer.TryReadNil())
            {
                return;
            }

            // The package reads a case that it does not know as null.
            formatter.Deserialize(ref buffer, ref state, ref value);
            if (isUnion && value is null)
            {
                throw new MessagePackSerializationException(
                    $"The value has a union tag that {typeof(T)} does not declare. Add a [UnionTag] for each "
                    + "stored case, with the number that it was stored under.");
            }
        }
    }
}
