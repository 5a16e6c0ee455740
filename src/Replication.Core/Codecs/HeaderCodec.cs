using System.Text;
using System.Text.Unicode;

namespace Replication.Codecs;

/// <summary>The headers of a log record: names and values in turn, each in UTF-8 and ended by the byte 255, which
/// UTF-8 never uses.</summary>
internal static class HeaderCodec
{
    public const int MaxHeaders = 64;
    public const int MaxTextBytes = 16 << 10;
    public const int BytesPerHeader = 2;

    private const byte End = 0xFF;

    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    [ThreadStatic]
    private static KeyValuePair<string, string>[]? _pairs;

    /// <summary>Validates headers, and counts the bytes of their names and values.</summary>
    /// <returns>What is wrong with them; null if nothing is.</returns>
    public static string? Check(IReadOnlyDictionary<string, string> headers, out long textBytes)
    {
        textBytes = 0;
        if (headers.Count > MaxHeaders)
        {
            return $"{headers.Count} headers; the limit is {MaxHeaders}";
        }

        foreach ((string name, string value) in PairsOf(headers))
        {
            if (string.IsNullOrEmpty(name))
            {
                return "a header with an empty name";
            }

            if (value is null)
            {
                return $"a header {Quoted(name)} whose value is null";
            }

            try
            {
                textBytes += (long)Strict.GetByteCount(name) + Strict.GetByteCount(value);
            }
            catch (EncoderFallbackException)
            {
                return $"a header {Quoted(name)} that is not valid Unicode; encode binary data as Base64";
            }
        }

        if (textBytes <= MaxTextBytes)
        {
            return null;
        }

        string largest = headers.MaxBy(pair => Strict.GetByteCount(pair.Key + pair.Value)).Key;
        return $"{textBytes} bytes of headers; the limit is {MaxTextBytes}, and the largest is {Quoted(largest)}";
    }

    /// <summary>Writes valid headers, and returns their size.</summary>
    public static int Write(IReadOnlyDictionary<string, string> headers, Span<byte> destination)
    {
        // A session recognizes a retry by its bytes, which must not depend on a dictionary's order.
        Span<KeyValuePair<string, string>> pairs = PairsOf(headers);
        pairs.Sort(static (left, right) => string.CompareOrdinal(left.Key, right.Key));
        int at = 0;
        foreach ((string name, string value) in pairs)
        {
            at += Strict.GetBytes(name, destination[at..]);
            destination[at++] = End;
            at += Strict.GetBytes(value, destination[at..]);
            destination[at++] = End;
        }

        return at;
    }

    public static bool IsValid(ReadOnlySpan<byte> bytes)
    {
        (int size, int count) = (bytes.Length, 0);
        for (; !bytes.IsEmpty; count++)
        {
            if (!TryTake(ref bytes, out var name) || !TryTake(ref bytes, out var value) || name.IsEmpty
                || !Utf8.IsValid(name) || !Utf8.IsValid(value))
            {
                return false;
            }
        }

        return count <= MaxHeaders && size - (count * BytesPerHeader) <= MaxTextBytes;
    }

    public static IReadOnlyDictionary<string, string> Read(ReadOnlySpan<byte> bytes)
    {
        Dictionary<string, string> headers = [];
        while (TryTake(ref bytes, out var name) && TryTake(ref bytes, out var value))
        {
            headers[Encoding.UTF8.GetString(name)] = Encoding.UTF8.GetString(value);
        }

        return headers.AsReadOnly();
    }

    // The round trip replaces unpaired surrogates, which a logger may refuse.
    private static string Quoted(string name) =>
        $"'{Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(name.Length <= 100 ? name : $"{name[..100]}..."))}'";

    private static bool TryTake(scoped ref ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> text)
    {
        int end = bytes.IndexOf(End);
        text = bytes[..Math.Max(end, 0)];
        bytes = bytes[(end + 1)..];
        return end >= 0;
    }

    // Copying spares the enumerator that each record would otherwise allocate.
    private static Span<KeyValuePair<string, string>> PairsOf(IReadOnlyDictionary<string, string> headers)
    {
        if (headers is not ICollection<KeyValuePair<string, string>> collection)
        {
            return headers.ToArray();
        }

        collection.CopyTo(_pairs ??= new KeyValuePair<string, string>[MaxHeaders], 0);
        return _pairs.AsSpan(0, collection.Count);
    }
}
