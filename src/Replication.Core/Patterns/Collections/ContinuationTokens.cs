using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;
using Replication.Kv.Machine;

namespace Replication.Patterns.Collections;

/// <summary>The tokens of one collection's pages or watches: base64url of a version, a text and a checksum.</summary>
/// <remarks>The checksum detects mistakes, not forgery. The text never has the prefix, so a forged token can only
/// choose another place in the same collection.</remarks>
internal sealed class ContinuationTokens(CollectionKeys keys, string kind)
{
    private const byte Version = 1;
    private const int ChecksumBytes = sizeof(long);
    private const int MaxLength = 2 * KeyValueFormat.KeyBytesMax;

    /// <summary>Gets what else a token is bound to.</summary>
    public string Query { get; init; } = "";

    public string Encode(string text) => Encode(Encoding.UTF8.GetBytes(text));

    public string Encode(ReadOnlySpan<byte> text)
    {
        byte[] scope = Encoding.UTF8.GetBytes($"{kind}\0{keys.StoreName}\0{keys.Prefix}\0{Query}");
        return Base64Url.EncodeToString([Version, .. text, .. XxHash3.Hash((byte[])[.. scope, .. text])]);
    }

    public string Decode(string continuationToken) => Encoding.UTF8.GetString(DecodeBytes(continuationToken));

    public byte[] DecodeBytes(string continuationToken)
    {
        byte[] bytes;
        try
        {
            bytes = continuationToken.Length <= MaxLength ? Base64Url.DecodeFromChars(continuationToken) : [];
        }
        catch (FormatException)
        {
            throw Invalid(continuationToken);
        }

        // Encoding it again checks the version and the checksum.
        byte[] text = bytes.Length > ChecksumBytes ? bytes[1..^ChecksumBytes] : [];
        return Encode(text) == continuationToken ? text : throw Invalid(continuationToken);
    }

    public ArgumentException Invalid(string continuationToken) => new(
        $"The continuation token ({continuationToken.Length} characters) is not from "
        + (Query is "" ? $"a {kind} of this collection. " : $"the same {kind} in this collection. ")
        + "Pass the last token unchanged, or start again without one.", nameof(continuationToken));
}
