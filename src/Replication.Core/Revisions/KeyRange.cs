using Replication.Kv.Machine;

namespace Replication;

/// <summary>A range of keys, in order of unsigned bytes. The default value covers all keys.</summary>
public readonly struct KeyRange
{
    /// <summary>Creates a range.</summary>
    /// <param name="from">The first key, included; empty for no lower bound.</param>
    /// <param name="to">The end, excluded; empty for no upper bound.</param>
    /// <exception cref="ArgumentException">The end comes before the first key.</exception>
    public KeyRange(StoreBytes from, StoreBytes to)
    {
        (From, To) = (from.Memory, to.Memory);
        if (!To.IsEmpty && From.Span.SequenceCompareTo(To.Span) > 0)
        {
            throw new ArgumentException(
                "The range is inverted: 'from' sorts after 'to'. Give the smaller key first, also for a reverse scan.");
        }
    }

    /// <summary>Gets the range of all keys.</summary>
    public static KeyRange All => default;

    /// <summary>Gets the first key, included; empty for no lower bound.</summary>
    public ReadOnlyMemory<byte> From { get; internal init; }

    /// <summary>Gets the end, excluded; empty for no upper bound.</summary>
    public ReadOnlyMemory<byte> To { get; internal init; }

    /// <summary>Gets the range of exactly one key.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public static KeyRange Key(StoreBytes key) => key.Memory.IsEmpty
        ? throw new ArgumentException("The key is empty. Use KeyRange.All for all keys.", nameof(key))
        : new() { From = key.Memory, To = Successor(key.Memory) };

    /// <summary>Gets the range of the keys that start with a prefix.</summary>
    public static KeyRange Prefix(StoreBytes prefix) => new()
    {
        From = prefix.Memory,
        To = prefix.Memory.Span.TrimEnd(byte.MaxValue) is [.. var head, var last]
            ? (byte[])[.. head, (byte)(last + 1)]
            : [],
    };

    /// <summary>Tells whether a key is in the range.</summary>
    public bool Contains(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(From.Span) >= 0 && (To.IsEmpty || key.SequenceCompareTo(To.Span) < 0);

    /// <summary>Gets the part that a scan reaches after a key.</summary>
    internal KeyRange After(ReadOnlyMemory<byte> key, bool reverse) =>
        reverse ? this with { To = key } : this with { From = Successor(key) };

    /// <summary>Gets the part that a scan passes up to and including a key.</summary>
    internal KeyRange Through(ReadOnlyMemory<byte> key, bool reverse) =>
        reverse ? this with { From = key } : this with { To = Successor(key) };

    internal bool IsWithin(KeyRange outer) => outer.Contains(From.Span)
        && (outer.To.IsEmpty || (!To.IsEmpty && To.Span.SequenceCompareTo(outer.To.Span) <= 0));

    internal void Validate()
    {
        // The successor of the longest key is one byte longer.
        if (Math.Max(From.Length, To.Length) is > KeyValueFormat.KeyBytesMax + 1 and int length)
        {
            throw new ArgumentException(
                $"A bound of the range has {length} bytes; no key exceeds {KeyValueFormat.KeyBytesMax}.");
        }
    }

    private static byte[] Successor(ReadOnlyMemory<byte> key) => [.. key.Span, 0];
}
