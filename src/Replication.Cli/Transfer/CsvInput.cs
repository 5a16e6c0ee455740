using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using CsvHelper;
using Replication.Kv.Machine;
using Replication.Patterns.Transfer;
using Replication.Primitives;

namespace Replication.Cli.Transfer;

/// <summary>Streams the rows of a CSV file into an import. Cells stay text.</summary>
internal sealed class CsvInput
{
    // The reader needs several bytes for each cell, and doubles a full buffer that does not exceed this.
    private const int MaxRowBytes = (8 << 20) - 1;
    private const string QuoteAdvice =
        "Put the cell in quotes, and double each quote inside it. If no cell is quoted, add --no-quotes.";

    private readonly Import _import;
    private readonly CsvHeader _header;
    private readonly bool _hasHeader;
    private readonly bool _hasQuoting;
    private readonly byte[][] _names;
    private readonly JsonEncodedText[] _fields;
    private readonly int _key;
    private readonly int _value;
    private readonly int _minCells;
    private long _spacedKeyLine;
    private long _totalLine;
    private long _repeatedLine;
    private long _similarLine;
    private int? _unnamedColumn;
    private bool _hasRows;

    /// <param name="sample">The start of the file.</param>
    /// <param name="import">Where the rows go.</param>
    /// <param name="settings">What the user said about the file.</param>
    public CsvInput(byte[] sample, Import import, CsvSettings settings)
    {
        (_import, _hasHeader) = (import, !settings.NoHeader);
        string? key = import.Options.KeyField;
        string? value = import.Options.ValueField is JsonRecord.Whole ? null : import.Options.ValueField;
        _header = CsvHeader.Find(sample, [.. new[] { key, value }.OfType<string>()], settings);
        if (key is null && import is StoreImport or PartitionedStoreImport)
        {
            throw new ImportFormatException(
                Math.Max(1, _header.Line),
                $"Name the column that holds the keys with --key. The columns are: {_header.Columns}.");
        }

        (_key, _value) = (IndexOf(key), IndexOf(value));
        _minCells = Array.FindLastIndex(_header.Names, name => name.Length > 0) + 1;
        _names = Array.ConvertAll(_header.Names, Encoding.UTF8.GetBytes);
        string[] fields = Array.ConvertAll(_header.Names, name => settings.KeepCase ? name : name.ToLowerInvariant());
        if (_value < 0 && !fields.SequenceEqual(_header.Names))
        {
            import.Warn("The column names become field names in lower case. Use --keep-case to keep them as they are.");
        }

        string[] distinct = CsvColumns.MakeDistinct(fields, StringComparer.Ordinal);
        _fields = Array.ConvertAll(distinct, name => JsonEncodedText.Encode(name, ExportWriter.JsonOptions.Encoder));
        if (distinct.Where((name, i) => fields[i].Length > 0 && name != fields[i]).Take(30).ToArray() is [_, ..] later)
        {
            import.Warn(Excerpt.OfMessage(
                $"Column names repeat. The later columns are called {string.Join(", ", later)}."));
        }

        if (_header.HasTitle)
        {
            import.Warn($"The header is on line {_header.Line}. The lines above it are not imported.");
        }

        if (_header.Advice is { } advice)
        {
            import.Warn($"{_header.Description} {advice}");
        }
        else if (_hasHeader && !_header.HasTitle)
        {
            UnreportedHeader = _header;
        }

        _hasQuoting = !settings.NoQuotes;
        if (_hasQuoting && _header.Separator == '\t' && FindPlainQuote(sample) is long line)
        {
            _hasQuoting = false;
            import.Warn($"Line {line}: A quote does not enclose its cell, so all quotes in the file are kept as text.");
        }
    }

    /// <summary>Gets the header, unless there is none or a warning has named it.</summary>
    public CsvHeader? UnreportedHeader { get; }

    private CsvReaderOptions Options => new()
    {
        Separator = _header.Separator,
        Mode = _hasQuoting ? CsvMode.Rfc4180 : CsvMode.NoEscape,
        HasHeader = false,
        TrimWhitespace = _header.IsPadded,
        TrackLineNumbers = true,
        MaxRecordSize = MaxRowBytes,
        OnMalformedRecord = CheckQuotes,
    };

    /// <exception cref="ImportFormatException">A row is invalid.</exception>
    public void Read(Stream utf8)
    {
        using var reader = CsvReader.Create(utf8, Options, leaveOpen: true);
        ArrayBufferWriter<byte> buffer = new();
        using Utf8JsonWriter json = new(buffer, ExportWriter.JsonOptions);
        try
        {
            while (reader.Read())
            {
                if (IsData(reader.Current, reader.LineNumber))
                {
                    Add(reader.Current, reader.LineNumber, json, buffer);
                }
            }
        }
        catch (CsvFormatException error)
        {
            throw new ImportFormatException(
                error.LineNumber, "The row is longer than 8 MiB. Look for a quote that is not closed.", error);
        }

        if (_spacedKeyLine > 0)
        {
            _import.Warn($"Line {_spacedKeyLine}: The key starts or ends with a space, which is kept.");
        }

        if (_repeatedLine > 0)
        {
            _import.Warn($"Line {_repeatedLine}: The row repeats the header. Such rows are not imported.");
        }

        if (_similarLine > 0)
        {
            _import.Warn($"Line {_similarLine}: The row looks like the header. It may be data, and is kept.");
        }

        if (_unnamedColumn is int column)
        {
            _import.Warn($"Column {column + 1} has no name, and becomes the field '{_fields[column]}'.");
        }

        if (_totalLine > 0)
        {
            throw new ImportFormatException(
                _totalLine, "The last row looks like a total. Remove it or, if it is data, move it up.");
        }
    }

    private static bool IsBlank(ReadOnlySpan<byte> cell) => !cell.ContainsAnyExcept((byte)' ', (byte)'\t');

    private static bool IsTotal(ReadOnlySpan<byte> cell) =>
        cell.SequenceEqual("Total"u8) || cell.SequenceEqual("TOTAL"u8) || Ascii.EqualsIgnoreCase(cell, "grand total"u8);

    // A quote within an unquoted cell, as in 5" disk, is text. Only a row's first problem is reported, so it could hide
    // a later one, such as an open quote that has swallowed other rows.
    private bool IsMisquoted(CsvMalformedRecord row) => row.LineNumber >= _header.Line
        && (row.Reason != CsvMalformedReason.StrayQuote || row.RawRecord.AsSpan().ContainsAny('\r', '\n')
            || HasPartlyQuotedCell(row.RawRecord));

    private bool HasPartlyQuotedCell(string row)
    {
        (bool isAtStart, bool isQuoted, bool isOpen) = (true, false, false);
        foreach (char next in row)
        {
            if (next == '"' && (isAtStart || isQuoted))
            {
                (isQuoted, isOpen) = (true, !isOpen);
            }
            else if (!isOpen && next == _header.Separator)
            {
                (isAtStart, isQuoted) = (true, false);
            }
            else if (!isOpen && !(_header.IsPadded && next is ' ' or '\t'))
            {
                if (isQuoted)
                {
                    return true;
                }

                isAtStart = false;
            }
        }

        return isOpen;
    }

    private int IndexOf(string? column) => column is null ? -1 : Array.FindIndex(
        CsvColumns.MakeDistinct(_header.Names, StringComparer.OrdinalIgnoreCase),
        name => CsvHeader.IsSameName(name, column));

    private void CheckQuotes(CsvMalformedRecord row)
    {
        if (IsMisquoted(row))
        {
            throw new ImportFormatException(row.LineNumber, $"A quote is misplaced or not closed. {QuoteAdvice}");
        }
    }

    // Spreadsheets quote the cells of tab-separated text, and databases do not. Returns a line that shows the latter.
    private long? FindPlainQuote(byte[] sample)
    {
        long? line = null;
        bool isWhole = sample.Length < ImportCommand.SampleBytes;
        using var reader = CsvReader.Create(sample, Options with
        {
            OnMalformedRecord = row => line ??=
                IsMisquoted(row) && (isWhole || row.Reason != CsvMalformedReason.UnterminatedQuote)
                    ? row.LineNumber
                    : null,
        });
        while (line is null && reader.Read())
        {
            if (reader.LineNumber == _header.Line && reader.Current.RawRecord.Contains((byte)'"'))
            {
                return null;
            }
        }

        return line;
    }

    private bool IsData(CsvRow row, long line)
    {
        if (line >= _header.Line && (!Utf8.IsValid(row.RawRecord) || row.RawRecord.Contains(ImportText.Substitute)))
        {
            throw ImportFormatException.BadText(line);
        }

        int filled = row.FieldCount;
        while (filled > 0 && IsBlank(row[filled - 1].Span))
        {
            filled--;
        }

        if (filled == 0 || line <= _header.Line)
        {
            return false;
        }

        if (row.FieldCount < _minCells || filled > _names.Length)
        {
            string model = _hasHeader ? $"header on line {_header.Line}" : "first row";
            throw new ImportFormatException(line, $"The {model} has {_minCells} columns, but "
                + $"the row {ImportFormatException.Quote(row.RawRecord)} has {row.FieldCount}. Complete or remove the "
                + $"row, and put cells that contain '{_header.Separator}' in quotes.");
        }

        if (!RepeatsHeader(row, ignoresCase: true))
        {
            return true;
        }

        // A byte order mark leaves no doubt that another file starts here.
        if (row.RawRecord.StartsWith(Encoding.UTF8.Preamble))
        {
            return false;
        }

        bool isKept = _names.Length == 1 || !RepeatsHeader(row, ignoresCase: false);
        ref long first = ref isKept ? ref _similarLine : ref _repeatedLine;
        first = first > 0 ? first : line;
        return isKept;
    }

    private bool RepeatsHeader(CsvRow row, bool ignoresCase)
    {
        bool isSame = _hasHeader;
        for (int i = 0; isSame && i < _names.Length; i++)
        {
            ReadOnlySpan<byte> cell = CellOf(row, i).Trim((byte)' ');
            isSame = cell.SequenceEqual(_names[i]) || (ignoresCase && Ascii.EqualsIgnoreCase(cell, _names[i]));
        }

        return isSame;
    }

    // Where files were joined, a row starts with a byte order mark, after which the parser leaves quotes in place.
    private ReadOnlySpan<byte> CellOf(CsvRow row, int index)
    {
        ReadOnlySpan<byte> cell = row[index].Span;
        if (index > 0 || !row.RawRecord.StartsWith(Encoding.UTF8.Preamble))
        {
            return cell;
        }

        cell = cell[Encoding.UTF8.Preamble.Length..];
        return _hasQuoting && cell is [(byte)'"', .. var inner, (byte)'"'] ? inner : cell;
    }

    private void Add(CsvRow row, long line, Utf8JsonWriter json, ArrayBufferWriter<byte> buffer)
    {
        _totalLine = _hasRows && IsTotal(row[0].Span) ? line : 0;
        _hasRows = true;
        if (_value < 0)
        {
            buffer.ResetWrittenCount();
            WriteObject(row, line, json);
        }

        ReadOnlySpan<byte> key = _key < 0 || IsBlank(row[_key].Span) ? [] : CellOf(row, _key);
        if (_spacedKeyLine == 0 && key is [(byte)' ', ..] or [.., (byte)' '])
        {
            _spacedKeyLine = line;
        }

        _import.Add(line, key, _value < 0 ? buffer.WrittenSpan : CellOf(row, _value));
    }

    private void WriteObject(CsvRow row, long line, Utf8JsonWriter json)
    {
        json.Reset();
        json.WriteStartObject();
        for (int i = 0; i < _names.Length; i++)
        {
            if (_names[i].Length > 0 || !IsBlank(row[i].Span))
            {
                _unnamedColumn ??= _names[i].Length == 0 ? i : null;

                // Escaping can take six times the memory.
                if (json.BytesCommitted + json.BytesPending + row[i].Span.Length > 2 * KeyValueFormat.ValueBytesMax)
                {
                    throw ImportFormatException.ValueTooLarge(line);
                }

                json.WriteString(_fields[i], CellOf(row, i));
            }
        }

        json.WriteEndObject();
        json.Flush();
    }
}
