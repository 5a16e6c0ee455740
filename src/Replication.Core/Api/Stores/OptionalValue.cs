namespace Replication;

/// <summary>Tells an absent value from an empty one.</summary>
/// <remarks>C# converts a null array, and the null in <c>found ? value : null</c>, to default memory instead of a null
/// <see cref="Nullable{T}"/>. So default memory means absent, and an empty value must refer to an array.</remarks>
internal static class OptionalValue
{
    /// <summary>Returns null for both forms of an absent value.</summary>
    public static ReadOnlyMemory<byte>? Of(ReadOnlyMemory<byte>? value) =>
        value.GetValueOrDefault().Equals(default) ? default(ReadOnlyMemory<byte>?) : value;

    /// <summary>Returns a value that exists in a form that never means absent.</summary>
    public static ReadOnlyMemory<byte> Present(ReadOnlyMemory<byte> value) => value.IsEmpty ? new([]) : value;
}
