using Replication.Codecs;

namespace Replication;

/// <summary>A key or value. Converts implicitly from bytes, which are not copied, and from a string, as UTF-8.
/// </summary>
/// <param name="memory">The bytes.</param>
public readonly struct StoreBytes(ReadOnlyMemory<byte> memory)
{
    /// <summary>Gets the bytes.</summary>
    public ReadOnlyMemory<byte> Memory => memory;

    /// <summary>Encodes a string as UTF-8.</summary>
    public static implicit operator StoreBytes(string text) =>
        new(StrictText.Utf8.GetBytes(text ?? throw new ArgumentNullException(nameof(text))));

    /// <summary>Wraps an array.</summary>
    public static implicit operator StoreBytes(byte[] bytes) =>
        new(bytes ?? throw new ArgumentNullException(nameof(bytes)));

    /// <summary>Wraps memory.</summary>
    public static implicit operator StoreBytes(ReadOnlyMemory<byte> bytes) => new(bytes);
}
