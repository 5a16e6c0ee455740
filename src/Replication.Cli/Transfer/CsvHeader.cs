using System.Text;
using CsvHelper;
using Replication.Parsing;

namespace Replication.Cli.Transfer;

/// <summary>What the user said about a CSV file. Null means that it is detected.</summary>
internal readonly record struct CsvSettings(
    char? Separator = null, int? HeaderLine = null, bool KeepCase = false, bool NoHeader = false,
    bool NoQuotes = false);

/// <summary>The header row of a CSV file, and the separator with which it was found.</summary>
/// <remarks>A file without one gets numbered names, and the line before its first row.</remarks>
internal sealed record CsvHeader(char Separator, long Line, string[] Names)
{
    // As in a spreadsheet.
    private const int MaxColumns = 16_384;
    private const int SampleRows = 100;
    private const string Separators = ",;\t|";

    /// <summary>Gets whether a space follows each separator. Such spaces are then layout in all rows.</summary>
    public bool IsPadded { get; private init; }

    /// <summary>Gets whether rows with text come before it.</summary>
    public bool HasTitle { get; private init; }

    public string Description => $"The header is on line {Line}: {Columns}.";

    public string Columns => string.Join(", ", CsvColumns.MakeDistinct(Names, StringComparer.Ordinal).Take(30)
        .Select(name => name[..Math.Min(name.Length, 40)]));

    /// <summary>Gets what to do if it is no header. Names can look like a comment, so it is not refused.</summary>
    public string? Advice { get; private init; }

    private bool FitsRows { get; init; }

    private bool LooksLikeData { get; init; }

    /// <summary>Gets another line that could be the header.</summary>
    private long? Rival { get; init; }

    /// <summary>Gets the line of the next row, if empty rows come between.</summary>
    private long? LineAfterGap { get; init; }

    public static bool IsSameName(string left, string right) =>
        left.Trim().Equals(right.Trim(), StringComparison.OrdinalIgnoreCase);

    /// <summary>Finds the row that has the given columns in the start of a file.</summary>
    /// <exception cref="ImportFormatException">No row has them, or the file is ambiguous.</exception>
    public static CsvHeader Find(byte[] sample, string[] columns, CsvSettings settings)
    {
        if (settings is { NoHeader: true, HeaderLine: not null })
        {
            throw new ArgumentException("--no-header cannot be combined with --header-line.");
        }

        List<CsvHeader> found = Candidates(sample, columns, settings);
        if (found is not [CsvHeader best, ..])
        {
            throw NotFound(Candidates(sample, [], settings).FirstOrDefault(), columns, settings);
        }

        if (best.Names.Length > MaxColumns)
        {
            throw new ImportFormatException(Math.Max(1, best.Line), $"The row has more than {MaxColumns} columns. "
                + "Remove some, or check --separator.");
        }

        if (found is [_, { Names.Length: > 1, FitsRows: true, Rival: null } second, ..])
        {
            throw new ImportFormatException(best.Line, $"The separator could be '{best.Separator}' or "
                + $"'{second.Separator}'. Choose one with --separator.");
        }

        if (best.LooksLikeData)
        {
            throw new ImportFormatException(best.Line, "The first row looks like data. If it is, add --no-header. If "
                + $"it is the header, add --header-line {best.Line}.");
        }

        // Without column names to look for, a row that stands apart could be a title.
        long? rival = best.Rival ?? (columns.Length == 0 && settings.HeaderLine is null ? best.LineAfterGap : null);
        return rival is null ? best : throw new ImportFormatException(
            best.Line, $"The header could be this line or line {rival}. Choose one with --header-line. If there is "
                + "none, add --no-header, which names the columns column1, column2 and so on.");
    }

    private static ImportFormatException NotFound(CsvHeader? likely, string[] columns, CsvSettings settings)
    {
        if (likely is null)
        {
            return settings.HeaderLine is int line
                ? new(line, "No row with text starts on this line. Check --header-line.")
                : new(1, "The input is empty. Check the program that saved it.");
        }

        string missing = columns.First(column => !Has(likely.Names, column));
        string names = likely.Columns;
        return names.Contains('\uFFFD', StringComparison.Ordinal)
            ? ImportFormatException.BadText(likely.Line)
            : new(likely.Line, $"There is no column '{missing}'{Spelling.Hint(missing, likely.Names)}. The columns "
                + $"are: {names}. If that is wrong, give --separator, --header-line or --no-header.");
    }

    private static List<CsvHeader> Candidates(byte[] sample, string[] columns, CsvSettings settings)
    {
        string first = Encoding.UTF8.GetString(sample, 0, Math.Min(sample.Length, 8)).TrimStart('"');
        char? hint = first is [_, _, _, _, char named, ..] && IsSeparator(named)
            && first.StartsWith("sep=", StringComparison.OrdinalIgnoreCase) ? named : null;
        long firstLine = settings.HeaderLine ?? (hint is null ? 1 : 2);
        return
        [
            .. from separator in (settings.Separator ?? hint)?.ToString() ?? Separators
               let rows = ReadRows(sample, separator, firstLine, settings.NoQuotes)
               let header = settings.NoHeader
                   ? Number(rows, separator, columns)
                   : Choose(rows, separator, columns, settings.HeaderLine)
               where header is not null
               orderby header.Names.Length > 1 descending, header.Rival is null descending, header.FitsRows descending
               select header,
        ];
    }

    public static bool IsSeparator(char character) =>
        char.IsAscii(character) && !char.IsLetterOrDigit(character) && character is not ('"' or '\r' or '\n' or '\0');

    private static bool Has(string[] names, string column) =>
        CsvColumns.MakeDistinct(names, StringComparer.OrdinalIgnoreCase).Any(name => IsSameName(name, column));

    private static bool IsNumeric(string cell) => cell.Any(char.IsAsciiDigit)
        && (cell.AsSpan().Trim() is [>= '0' and <= '9', _, _, _, '-', _, _, '-', ..] || !cell.Any(char.IsLetter));

    private static CsvHeader? Number(List<Row> rows, char separator, string[] columns)
    {
        if (rows is not [Row first, ..])
        {
            return null;
        }

        // The sample may end within its last row.
        string[] names = [.. Enumerable.Range(0, first.Cells.Length).Select(CsvColumns.NameAt)];
        return !columns.All(column => Has(names, column)) ? null : new(separator, first.Line - 1, names)
        {
            FitsRows = rows.Take(Math.Max(2, rows.Count - 1)).All(row => row.Cells.Length == names.Length),
        };
    }

    private static CsvHeader? Choose(List<Row> rows, char separator, string[] columns, int? line)
    {
        // A row with one cell is a title, unless the table has only one column, or that and an unnamed index.
        bool startsWithoutGap = rows is [Row first, Row second, ..] && second.Line == first.Line + 1;
        int index = rows.FindIndex(row => HasColumns(row) && (line is null
            ? row.Filled > 1 || (row.Cells is ["", _] && row == rows[0] && startsWithoutGap)
            : row.Line == line));
        index = index < 0 && line is null ? rows.FindIndex(HasColumns) : index;
        if (index < 0)
        {
            return null;
        }

        Row header = rows[index];
        Row? below = rows.ElementAtOrDefault(index + 1);

        // Rows above the header are not imported, so they must not be data.
        Row[] wide = [.. rows.Take(index).Where(row => row.Filled > 1 && !row.Cells[0].StartsWith('#'))];
        Row? rival = index > 0 && !IsTitle(rows[index - 1]) ? rows[0]
            : wide.Length > 1 || (wide is [var only] && only.Filled >= header.Filled) ? wide[0]
            : line is null && columns.Length > 0 && below is not null && HasColumns(below) ? below
            : null;
        long lastLine = header.Line + header.Cells.Sum(cell => cell.AsSpan().Count('\n'));
        return new(separator, header.Line, [.. header.Cells.Select(NameOf)])
        {
            IsPadded = header.Filled > 1 && header.Cells.Skip(1).All(cell => cell is "" or [' ', ..]),
            HasTitle = index > 0,
            Advice = line is not null || columns.Length > 0 ? null
                : below is not null && IsBetter(below) ? $"If that row is a comment, use --header-line {below.Line}."
                : index == 0 ? "If that row is data, import with --no-header."
                : null,
            LooksLikeData = line is null && columns.Length == 0 && IsNumeric(header.Cells[0]),
            FitsRows = (below ?? header).Cells.Length == header.Cells.Length,
            Rival = rival?.Line,
            LineAfterGap = below?.Line > lastLine + 1 ? below.Line : null,
        };

        bool HasColumns(Row row) => columns.All(column => Has(Array.ConvertAll(row.Cells, NameOf), column));

        // A comment, or a title of several cells, may be followed by a row of names.
        bool IsBetter(Row row) => !row.Cells.Any(IsNumeric)
            && (header.Cells[0] is ['#', ' ', ..] || (header.Cells[^1] is "" && row.Cells[^1] is not ""));

        // Without column names to look for, a short row could also be the header of a table with one column.
        bool IsTitle(Row row) => row.Line < header.Line - 1 || row.Cells[0].StartsWith('#') || (columns.Length > 0
            ? row.Filled < header.Filled
            : row.Cells.Length > 1 && row.Cells[0].Length > 0);
    }

    // After a space, the parser leaves the quotes on a name.
    private static string NameOf(string cell) =>
        cell is [' ', ..] && cell.Trim() is ['"', .. string inner, '"'] ? inner.Trim() : cell.Trim();

    private static List<Row> ReadRows(byte[] sample, char separator, long firstLine, bool noQuotes)
    {
        using var reader = CsvReader.Create(sample, new CsvReaderOptions
        {
            Separator = separator,
            HasHeader = false,
            TrackLineNumbers = true,
            Mode = noQuotes ? CsvMode.NoEscape : CsvMode.Rfc4180,
        });
        List<Row> rows = [];
        while (rows.Count < SampleRows && reader.Read())
        {
            int count = Math.Min(reader.FieldCount, MaxColumns + 1);
            string[] cells = [.. Enumerable.Range(0, count).Select(i => reader.Current[i].ToString())];
            int filled = cells.Count(cell => !string.IsNullOrWhiteSpace(cell));
            if (filled > 0 && reader.LineNumber >= firstLine)
            {
                rows.Add(new(reader.LineNumber, cells, filled));
            }
        }

        return rows;
    }

    private sealed record Row(long Line, string[] Cells, int Filled);
}
