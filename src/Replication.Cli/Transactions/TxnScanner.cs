using System.Globalization;
using System.Text;

namespace Replication.Cli.Transactions;

/// <summary>Reads the words of a transaction. Every error is a <see cref="FormatException"/> with the line.</summary>
internal sealed class TxnScanner(string text)
{
    private const string TypographicQuotes = "\u2018\u2019\u201a\u201c\u201d\u201e\u00ab\u00bb";
    private const int MaxExcerpt = 30;
    private int _at;

    /// <summary>Gets whether the current statement has no more words.</summary>
    public bool IsAtStatementEnd => Peek() is "" or "then" or "else";

    private ReadOnlySpan<char> Rest => text.AsSpan(_at);

    /// <summary>Skips line breaks, semicolons and comments. Returns whether any text remains.</summary>
    public bool MoveToStatement()
    {
        for (SkipBlanks(); Rest is ['\r' or '\n' or ';', ..]; SkipBlanks())
        {
            _at++;
        }

        return !Rest.IsEmpty;
    }

    /// <summary>Consumes a keyword, in any case, if it comes next.</summary>
    public bool TakeKeyword(params ReadOnlySpan<string> spellings)
    {
        string word = Peek("(=");
        return spellings.Contains(word) && TakeSymbol(word);
    }

    public bool TakeSymbol(string symbol)
    {
        SkipBlanks();
        bool isNext = Rest.StartsWith(symbol, StringComparison.OrdinalIgnoreCase);
        _at += isNext ? symbol.Length : 0;
        return isNext;
    }

    /// <summary>Consumes the name of an option that has a value, and an equals sign directly after it.</summary>
    public bool TakeOption(string name)
    {
        bool isNext = TakeKeyword(name);
        _at += isNext && Rest is ['=', ..] ? 1 : 0;
        return isNext;
    }

    /// <summary>Returns the next word in lower case without consuming it.</summary>
    public string Peek(string delimiters = "")
    {
        SkipBlanks();
        return text.Substring(_at, WordLength(delimiters, MaxExcerpt)).ToLowerInvariant();
    }

    /// <summary>Reads a key or a value, quoted or not.</summary>
    public byte[] ReadData(string what, string delimiters = "")
    {
        string word = Peek(delimiters);
        if (word is "" or "then" or "else" or ['-', '-', ..])
        {
            throw Expected($"{what} (in quotes if it looks like a keyword, an option or a comment)");
        }

        if (word[0] is '"' or '\'')
        {
            byte[] data = ReadQuoted();
            return WordLength(delimiters, 1) == 0 ? data : throw Expected("a space after the closing quote");
        }

        string bare = text.Substring(_at, WordLength(delimiters, int.MaxValue));
        if (TypographicQuotes.Contains(word[0], StringComparison.Ordinal)
            || bare.Any(c => char.GetUnicodeCategory(c) is UnicodeCategory.Control or UnicodeCategory.Format))
        {
            throw Error($"{what} has typographic quotes or invisible characters; use straight quotes around it");
        }

        _at += bare.Length;
        return Encoding.UTF8.GetBytes(bare);
    }

    public T Read<T>(string what, Func<string, T> parse)
    {
        string word = Encoding.UTF8.GetString(ReadData(what));
        try
        {
            return parse(word);
        }
        catch (FormatException e)
        {
            throw Error($"'{word[..Math.Min(word.Length, MaxExcerpt)]}' is not {what}: {e.Message}");
        }
    }

    public FormatException Expected(string what) => Error($"expected {what}, but found "
        + (Peek() is { Length: > 0 } word ? $"'{Rest[..word.Length]}'" : "the end of the statement"));

    public FormatException Error(string problem) =>
        new($"Line {text[.._at].ReplaceLineEndings("\n").Count(c => c == '\n') + 1} of the transaction: "
            + $"{problem.TrimEnd('.')}. See 'replication txn --help'.");

    private int WordLength(string delimiters, int max)
    {
        int length = 0;
        while (length < Math.Min(Rest.Length, max) && Rest[length] is not ';' and char next && !char.IsWhiteSpace(next)
            && !delimiters.Contains(next, StringComparison.Ordinal))
        {
            length++;
        }

        return length;
    }

    private void SkipBlanks()
    {
        bool isComment = false;
        while (Rest is [not ('\r' or '\n') and char next, ..] && (isComment || next == '#' || char.IsWhiteSpace(next)))
        {
            isComment |= next == '#';
            _at++;
        }
    }

    private byte[] ReadQuoted()
    {
        string stops = text[_at++] == '"' ? "\"\\\r\n" : "'\r\n";
        List<byte> data = [];
        while (Rest.IndexOfAny(stops) is >= 0 and int length && Rest[length] is not ('\r' or '\n'))
        {
            data.AddRange(Encoding.UTF8.GetBytes(text, _at, length));
            _at += length;
            if (text[_at++] != '\\')
            {
                return [.. data];
            }

            data.Add(Rest switch
            {
                ['n', ..] => (byte)'\n',
                ['r', ..] => (byte)'\r',
                ['t', ..] => (byte)'\t',
                ['\\' or '"', ..] => (byte)Rest[0],
                ['x', char high, char low, ..] when char.IsAsciiHexDigit(high) && char.IsAsciiHexDigit(low) =>
                    Convert.FromHexString(Rest[1..3])[0],
                _ => throw Error("""the escapes are \n, \r, \t, \\, \" and \xNN; single quotes keep a backslash"""),
            });
            _at += Rest[0] == 'x' ? 3 : 1;
        }

        throw Error("the closing quote is missing");
    }
}
