using System.Text;

namespace Replication.Etcd.Serving;

/// <summary>Decodes an HTTP/2 authority, and replaces one that is not a host.</summary>
/// <remarks>Go's etcd client 3.4 sends a whole URL, and 3.5.0 a list of endpoints. etcd ignores the value, but Kestrel
/// resets such a stream before any middleware runs.</remarks>
internal sealed class AuthorityEncoding : Encoding
{
    private static readonly AuthorityEncoding Instance = new();

    public static Encoding? Select(string header) => header == ":authority" ? Instance : null;

    public override int GetCharCount(byte[] bytes, int index, int count) => count;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
    {
        Span<char> text = chars.AsSpan(charIndex, Latin1.GetChars(bytes, byteIndex, byteCount, chars, charIndex));
        if (text.ContainsAny("/#,;%"))
        {
            text.Fill('x');
        }

        return text.Length;
    }

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetByteCount(char[] chars, int index, int count) => count;

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    public override int GetMaxByteCount(int charCount) => charCount;
}
