namespace Replication.Patterns.Transfer;

/// <summary>Checks the first and last line of an export, which show that it is whole. Other input has neither.
/// </summary>
/// <param name="targetKind">The kind of export to accept; null for any.</param>
internal sealed class ExportFrame(string? targetKind)
{
    public const int Format = 1;
    public const string Field = "export";
    public const string Store = "store";
    public const string Log = "log";
    public const string End = "end";
    public const string Filtered = "filtered";

    private const string Remedy = "Export again. To import a part on purpose, remove the lines with \"export\".";

    private long _startLine;

    /// <summary>Gets or sets the number of records since the first line.</summary>
    public long Records { get; set; }

    /// <summary>Gets whether the records are those of an export.</summary>
    public bool IsOpen => _startLine > 0;

    /// <summary>Tells a frame from a user's object that has a field of the same name.</summary>
    public static bool Matches(ILookup<string, string> frame) => frame["kind"].FirstOrDefault() switch
    {
        Store or Log => frame.Contains("format"),
        End => frame.Contains("records"),
        _ => false,
    };

    public void Read(ILookup<string, string> frame, long line)
    {
        if (Text("kind") == End)
        {
            if (_startLine == 0 || Text("records") != $"{Records}")
            {
                throw new ImportFormatException(line, _startLine == 0
                    ? $"An export ends here, but its first line is missing. {Remedy}"
                    : $"The export had {Text("records")} records, but the input has {Records}. {Remedy}");
            }

            _startLine = 0;
            return;
        }

        RequireClosed(line);
        if (Text("format") != $"{Format}")
        {
            throw new ImportFormatException(line, $"The export has format '{Text("format")}', and this release reads "
                + $"format {Format}. Import it with the release that wrote it.");
        }

        if (targetKind is not null && Text("kind") != targetKind)
        {
            throw new ImportFormatException(
                line, $"This is the export of a {Text("kind")}, but the target is a {targetKind}. Choose another.");
        }

        (_startLine, Records) = (line, 0);

        string Text(string name) => frame[name].FirstOrDefault("");
    }

    public void RequireClosed(long line)
    {
        if (IsOpen)
        {
            throw new ImportFormatException(
                line, $"The export that starts on line {_startLine} is cut off after {Records} records. {Remedy}");
        }
    }
}
