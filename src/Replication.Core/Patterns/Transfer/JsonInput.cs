using System.Buffers;
using System.Text.Json;
using System.Text.Unicode;
using Replication.Primitives;

namespace Replication.Patterns.Transfer;

/// <summary>Streams the records of JSON Lines, an array or a <see cref="JsonWrapper"/> into an import.</summary>
internal sealed class JsonInput
{
    /// <summary>The longest text of a record: the largest value with every byte escaped, and room to spare.</summary>
    public const int MaxRecordBytes = 16 << 20;

    private static readonly SearchValues<byte> StringStops =
        SearchValues.Create([.. Enumerable.Range(0, ' ').Select(control => (byte)control), (byte)'"', (byte)'\\']);

    private readonly Import _import;
    private readonly JsonRecord _record;
    private JsonWrapper? _wrapper;
    private long _line = 1;
    private long _plainLines;
    private bool _hasTokens;
    private bool _isInArray;

    private JsonReaderState _state = new(new JsonReaderOptions
    {
        AllowMultipleValues = true,
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    });

    private JsonInput(Import import, JsonRecord record) => (_import, _record) = (import, record);

    /// <exception cref="ImportFormatException">The input is invalid.</exception>
    public static async Task ReadAsync(
        Stream utf8, Import import, int bufferBytes = 256 << 10, CancellationToken cancellationToken = default)
    {
        using JsonRecord record = new(import);
        JsonInput input = new(import, record);
        (byte[] sample, Stream whole) =
            await ImportText.PeekAsync(utf8, JsonWrapper.SampleBytes, cancellationToken).ConfigureAwait(false);
        using Stream text = whole;
        if (import.Options is { KeyField: null, ValueField: null, RecordsField: null }
            && ReportLine.Starts(sample, input._state))
        {
            import.ExpectReports();
        }

        input._wrapper = import.DivergenceReports is null ? JsonWrapper.Find(sample, input._state, import) : null;
        if (input._wrapper is { IsMap: true } && import.Options.RecordsField is null)
        {
            import.Warn("The input is one object, so each of its fields becomes a key. If it is a record, add --key.");
        }

        byte[] buffer = new byte[bufferBytes];
        int length = 0;
        for (bool isEnd = false; !isEnd;)
        {
            if (length == buffer.Length)
            {
                Array.Resize(ref buffer, length < MaxRecordBytes ? 2 * length : throw new ImportFormatException(
                    input._line + buffer.AsSpan(0, buffer.IndexOf((byte)'{') + 1).Count((byte)'\n'),
                    "The record is longer than 16 MiB. Give one object per record, on lines or in an array."));
            }

            length += await text.ReadAtLeastAsync(
                buffer.AsMemory(length), buffer.Length - length, throwOnEndOfStream: false, cancellationToken)
                .ConfigureAwait(false);
            isEnd = length < buffer.Length;
            int consumed = input.ReadPlainLines(buffer.AsSpan(0, length));
            consumed += input.ReadRecords(buffer.AsSpan(consumed..length), isEnd);
            buffer.AsSpan(consumed..length).CopyTo(buffer);
            length -= consumed;
        }

        if (!input._hasTokens)
        {
            throw new ImportFormatException(1, "The input is empty. Check the command that produced it.");
        }

        record.Frame.RequireClosed(input._line);
        import.DivergenceReports?.EndReport();
    }

    /// <summary>Finds the first quote, escape or control character after an opening; -1 if either is absent.
    /// </summary>
    private static int EndOfString(ReadOnlySpan<byte> data, int start, ReadOnlySpan<byte> opening) =>
        start >= 0 && data[start..].StartsWith(opening)
        && data[(start + opening.Length)..].IndexOfAny(StringStops) is >= 0 and int length
            ? start + opening.Length + length
            : -1;

    /// <summary>The fast path for the usual line of an export: a key and a value without escapes. It stops at any
    /// other line, and returns the number of bytes that it read.</summary>
    private int ReadPlainLines(ReadOnlySpan<byte> data)
    {
        if (_isInArray || _wrapper is not null
            || _import is { IsLog: true } or { Options.KeyField: not null } or { DivergenceReports: not null })
        {
            return 0;
        }

        ReadOnlySpan<byte> beforeKey = "\n{\"key\":\""u8;
        ReadOnlySpan<byte> beforeValue = "\",\"value\":\""u8;
        ReadOnlySpan<byte> closing = "\"}"u8;
        for (int start = 0; ; _plainLines++)
        {
            int keyEnd = EndOfString(data, start, beforeKey);
            int valueEnd = EndOfString(data, keyEnd, beforeValue);
            if (valueEnd < 0 || !data[valueEnd..].StartsWith(closing) || !Utf8.IsValid(data[start..valueEnd]))
            {
                return start;
            }

            _line++;
            _hasTokens = true;
            _record.Frame.Records++;
            _import.Add(_line, data[(start + beforeKey.Length)..keyEnd], data[(keyEnd + beforeValue.Length)..valueEnd]);
            start = valueEnd + closing.Length;
        }
    }

    /// <summary>Adds the whole records of a buffer, and returns the number of bytes that they take.</summary>
    private int ReadRecords(ReadOnlySpan<byte> data, bool isEnd)
    {
        Utf8JsonReader reader = new(data, isEnd, _state);
        int consumed = 0;
        int counted = 0;
        long line = _line;
        bool isInRecord = false;
        try
        {
            while (reader.Read())
            {
                int start = (int)reader.TokenStartIndex;
                line += data[counted..start].Count((byte)'\n');
                counted = start;
                if (_wrapper?.StartsRecord(ref reader, line) ?? (reader.CurrentDepth > 0
                    || reader.TokenType is not (JsonTokenType.StartArray or JsonTokenType.EndArray)))
                {
                    isInRecord = true;
                    if (!TryRead(ref reader, data, line))
                    {
                        break;
                    }

                    isInRecord = false;
                    if (_import.DivergenceReports is null)
                    {
                        _record.Submit();
                    }
                }

                _isInArray = reader.CurrentDepth > 0 || reader.TokenType == JsonTokenType.StartArray;
                (consumed, _state, _hasTokens) = ((int)reader.BytesConsumed, reader.CurrentState, true);
            }
        }
        catch (JsonException error)
        {
            long at = error.LineNumber + _plainLines + 1 ?? line;
            string record = isInRecord && at != line ? $" in the record that starts on line {line}" : "";

            // The reader quotes all that follows a misspelled literal, so its error is not kept as the cause.
            string problem = Excerpt.OfMessage(error.Message).Split(" LineNumber:")[0];
            throw new ImportFormatException(at, $"The JSON is invalid or cut off{record}. {problem}");
        }

        _line += data[..consumed].Count((byte)'\n');
        return consumed;
    }

    private static bool TryReadChange(ref Utf8JsonReader reader, ReportImport reports, long line)
    {
        if (BoundedJson.TryParse(ref reader, line, MaxRecordBytes) is not { } parsed)
        {
            return false;
        }

        using JsonDocument document = parsed;
        reports.Add(document.RootElement, line);
        return true;
    }

    private bool TryRead(ref Utf8JsonReader reader, ReadOnlySpan<byte> data, long line)
    {
        string? key = _wrapper is { IsMap: true } ? _wrapper.Field : null;
        if (key is null && reader.TokenType != JsonTokenType.StartObject)
        {
            throw new ImportFormatException(
                line, """A record must be a JSON object, such as {"key":"a","value":"b"}.""");
        }

        int start = (int)reader.TokenStartIndex;
        try
        {
            bool isWhole = _import.DivergenceReports is { } reports ? TryReadChange(ref reader, reports, line)
                : key is null ? _record.TryRead(ref reader, line)
                : _record.TryReadValue(ref reader, key, line);
            return isWhole && (Utf8.IsValid(data[start..(int)reader.BytesConsumed]) ? true : throw BadText(null));
        }
        catch (Exception error) when (error is InvalidOperationException or ArgumentException)
        {
            // System.Text.Json reports invalid UTF-8 and unpaired surrogates this way.
            throw BadText(error);
        }

        ImportFormatException BadText(Exception? cause) => ImportFormatException.BadText(line, cause);
    }
}
