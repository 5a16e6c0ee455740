using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using CsvHelper;
using Replication.Transfer;

namespace Replication.Cli.Transfer;

/// <summary>Streams the rows of a CSV file into an import. Cells stay text.</summary>
internal sealed class CsvInput
{
    private const string QuoteAdvice = "Put the cell in quotes, and double each quote inside it.";

    private readonly Import _import;
    private readonly CsvHeader _header;
    private readonly Action<string> _warn;
    private readonly byte[][] _names;
    private readonly JsonEncodedText[] _fields;
    private readonly int _key;
    private readonly int _value;
    private readonly int _minCells;
    private long _spacedKeyLine;
    private long _totalLine;
    private bool _hasRows;

    /// <param name="sample">The start of the file.</param>
    /// <param name="import">Where the rows go.</param>
    /// <param name="settings">What the user said about the file.</param>
    /// <param name="warn">Receives what the user may not expect.</param>
    public CsvInput(byte[] sample, Import import, CsvSettings settings, Action<string> warn)
    {
        (_import, _warn) = (import, warn);
        string? key = import.Options.KeyField;
        string? value = import.Options.ValueField is JsonRecord.Whole ? null : import.Options.ValueField;
        _header = CsvHeader.Find(sample, [.. new[] { key, value }.OfType<string>()], settings);
        if (key is null && import is StoreImport or PartitionedStoreImport)
        {
            throw new ImportFormatException(_header.Line, "Name the column that holds the keys with --key. The "
                + $"columns are: {string.Join(", ", _header.Names.Take(30))}.");
        }

        (_key, _value) = (IndexOf(key), IndexOf(value));
        _minCells = Array.FindLastIndex(_header.Names, name => name.Length > 0) + 1;
        _names = Array.ConvertAll(_header.Names, Encoding.UTF8.GetBytes);
        string[] fields = Array.ConvertAll(_header.Names, name => settings.KeepCase ? name : name.ToLowerInvariant());
        _fields = Array.ConvertAll(fields, name => JsonEncodedText.Encode(name, ExportWriter.JsonOptions.Encoder));
        HashSet<string> distinct = [];
        if (_value < 0 && Array.Find(fields, name => name.Length > 0 && !distinct.Add(name)) is { } repeated)
        {
            throw RepeatedColumn(repeated);
        }

        if (_header.HasTitle)
        {
            warn($"The header is on line {_header.Line}. The lines above it are not imported.");
        }

        if (_value < 0 && !fields.SequenceEqual(_header.Names))
        {
            warn("The column names become field names in lower case. Use --keep-case to keep them as they are.");
        }
    }

    /// <exception cref="ImportFormatException">A row is invalid.</exception>
    public void Read(Stream utf8)
    {
        CsvReaderOptions options = new()
        {
            Separator = _header.Separator,
            HasHeader = false,
            TrimWhitespace = _header.IsPadded,
            TrackLineNumbers = true,
            MaxRecordSize = JsonInput.MaxRecordBytes,
            OnMalformedRecord = CheckQuotes,
        };
        using var reader = CsvReader.Create(utf8, options, leaveOpen: true);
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
                error.LineNumber, "The row is longer than 16 MiB. Look for a quote that is not closed.", error);
        }

        if (_spacedKeyLine > 0)
        {
            _warn($"Line {_spacedKeyLine}: The key starts or ends with a space, which is kept.");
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

    private int IndexOf(string? column)
    {
        int index = Array.FindIndex(_header.Names, Matches);
        return index == Array.FindLastIndex(_header.Names, Matches) ? index : throw RepeatedColumn(column!);

        bool Matches(string name) => column is not null && CsvHeader.IsSameName(name, column);
    }

    private ImportFormatException RepeatedColumn(string name) =>
        new(_header.Line, $"Two columns are named '{name}'. Rename one.");

    // A quote within an unquoted cell, as in 5" disk, is text. Only a row's first problem is reported, so in a row
    // of several lines it could hide an open quote that has swallowed other rows.
    private void CheckQuotes(CsvMalformedRecord row)
    {
        if (row.LineNumber >= _header.Line
            && (row.Reason != CsvMalformedReason.StrayQuote || row.RawRecord.AsSpan().ContainsAny('\r', '\n')))
        {
            throw new ImportFormatException(row.LineNumber, $"A quote is misplaced or not closed. {QuoteAdvice}");
        }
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
            throw new ImportFormatException(line, $"The header on line {_header.Line} has {_minCells} columns, but "
                + $"the row {ImportFormatException.Quote(row.RawRecord)} has {row.FieldCount}. Complete or remove the "
                + $"row, and put cells that contain '{_header.Separator}' in quotes.");
        }

        bool isHeader = _minCells > 1;
        for (int i = 0; isHeader && i < _minCells; i++)
        {
            isHeader = row[i].Span.TrimStart((byte)' ').SequenceEqual(_names[i]);
        }

        return isHeader ? throw new ImportFormatException(line, "The row repeats the header. Remove it.") : true;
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

        ReadOnlySpan<byte> key = _key < 0 || IsBlank(row[_key].Span) ? [] : row[_key].Span;
        if (_spacedKeyLine == 0 && key is [(byte)' ', ..] or [.., (byte)' '])
        {
            _spacedKeyLine = line;
        }

        _import.Add(line, key, _value < 0 ? buffer.WrittenSpan : row[_value].Span);
    }

    private void WriteObject(CsvRow row, long line, Utf8JsonWriter json)
    {
        json.Reset();
        json.WriteStartObject();
        for (int i = 0; i < _names.Length; i++)
        {
            if (_names[i].Length > 0)
            {
                json.WriteString(_fields[i], row[i].Span);
            }
            else if (!IsBlank(row[i].Span))
            {
                throw new ImportFormatException(line, $"Column {i + 1} has text, but no name on line {_header.Line}. "
                    + "Name the column, or give the header's line with --header-line.");
            }
        }

        json.WriteEndObject();
        json.Flush();
    }
}
