using System.Text;

namespace Replication.Kv.Transactions;

/// <summary>Lets a put write its revision into its key, so that the keys of a lock sort in order of creation.</summary>
/// <remarks>A custom store puts the key unchanged. The result's number tells which happened: it is the
/// revision, or 0. The log carries the offset as the put's delta, which formats below 4 ignore.</remarks>
internal static class KeyStamp
{
    /// <summary>The first byte of a stamp. It sorts after every hexadecimal digit.</summary>
    public const byte Marker = (byte)'~';

    private const int Length = 17;

    /// <summary>Asks for a stamp at an offset of a put's key.</summary>
    /// <exception cref="ArgumentException">The stamp does not fit there.</exception>
    public static TxnOperation StampedAt(this TxnOperation put, int offset) => Fits(put, offset)
        ? new(TxnOperationKind.Put, put.Key) { Value = put.Value, LeaseId = put.LeaseId, Ttl = put.Ttl, Delta = offset }
        : throw new ArgumentException(
            $"The stamp offset is {offset}, and the key has {put.Key.Length} bytes. Give an offset of at least 1 that "
            + $"leaves room for {Length} bytes.");

    /// <summary>Gets where a put asks for a stamp; 0 if it does not.</summary>
    public static int OffsetOf(TxnOperation put) => Fits(put, put.Delta) ? (int)put.Delta : 0;

    /// <summary>Copies a key, with the marker and 16 hexadecimal digits in place of the bytes at an offset.</summary>
    public static byte[] Apply(ReadOnlySpan<byte> key, int offset, long revision) =>
        [.. key[..offset], Marker, .. Encoding.ASCII.GetBytes($"{revision:x16}"), .. key[(offset + Length)..]];

    private static bool Fits(TxnOperation put, long offset) => offset > 0 && offset <= put.Key.Length - Length;
}
