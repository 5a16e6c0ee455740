using System.Globalization;
using System.Text;
using System.Text.Json;
using Replication.Geo;
using Replication.Kv.Leases;

namespace Replication.Patterns.Transfer;

/// <summary>One line of an exported divergence report.</summary>
/// <param name="ReportId">The number of its report.</param>
/// <param name="Partition">The partition of its report, if it names one.</param>
/// <param name="Change">The change.</param>
/// <param name="Summary">What only a report's first line has, and no line of release 0.4.</param>
/// <param name="Checksum">The <see cref="ReportChecksum"/> through this line; null in release 0.4.</param>
internal sealed record ReportLine(
    long ReportId, int? Partition, DivergentChange Change, ReportSummary? Summary, string? Checksum)
{
    public const string Remedy = "Use the unchanged file, or export the report again.";

    // Leaves room for arithmetic on revisions.
    private const long MaxRevision = long.MaxValue / 2;

    /// <summary>Tells whether the first object of an input is such a line.</summary>
    public static bool Starts(ReadOnlySpan<byte> sample, JsonReaderState state)
    {
        HashSet<string> missing = ["report", "revision", "timestamp", "type"];
        Utf8JsonReader reader = new(sample, isFinalBlock: false, state);
        try
        {
            bool isObject = reader.Read() && (reader.TokenType != JsonTokenType.StartArray || reader.Read())
                && reader.TokenType == JsonTokenType.StartObject;
            while (isObject && reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                missing.Remove(reader.GetString()!);
                isObject = missing.Count > 0 && reader.TrySkip();
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            // The import reports it with its line.
        }

        return missing.Count == 0;
    }

    /// <summary>Reads the first line of an input; null if that is no report.</summary>
    /// <exception cref="ImportFormatException">The line is invalid.</exception>
    public static async Task<ReportLine?> ReadFirstAsync(Stream input, CancellationToken stop)
    {
        using Stream text = await ImportText.OpenAsync(input, null, stop).ConfigureAwait(false);
        (byte[] sample, Stream rest) =
            await ImportText.PeekAsync(text, JsonInput.MaxRecordBytes, stop).ConfigureAwait(false);
        await rest.DisposeAsync().ConfigureAwait(false);
        if (!Starts(sample, default))
        {
            return null;
        }

        try
        {
            Utf8JsonReader reader = new(sample);
            reader.Read();
            using JsonDocument first = BoundedJson.TryParse(ref reader, 1, JsonInput.MaxRecordBytes)!;
            return Parse(first.RootElement, 1);
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new ImportFormatException(1, $"The line is not valid JSON. {Remedy}", error);
        }
    }

    /// <exception cref="ImportFormatException">The object is not such a line.</exception>
    public static ReportLine Parse(JsonElement json, long line)
    {
        Fields fields = new(json, line);
        ReportSummary? summary = fields.Find("summary") is { } first ? ParseSummary(new(first, line)) : null;
        string type = fields.Text("type");
        DivergentChange change = new(
            fields.Number("revision", MaxRevision), new(fields.Number("timestamp")), fields.Bytes("key"),
            fields.Bytes("value"), type == "delete")
        {
            Headers = fields.Headers(),
            ExpiresAt = fields.Has("expiresAt") ? fields.Time("expiresAt") : null,
            LeaseId = fields.Has("lease") ? fields.Number("lease") : 0,
        };
        if (type != ReportExport.TypeOf(change) || (change.Key.IsEmpty && change.Value.IsEmpty)
            || (change.IsDelete && change.Key.IsEmpty))
        {
            throw new ImportFormatException(line, $"The type '{type}' does not fit the key and value. {Remedy}");
        }

        return new(
            fields.Number("report"), fields.Has("partition") ? (int)fields.Number("partition", int.MaxValue) : null,
            change, summary, fields.Has("checksum") ? fields.Text("checksum") : null);
    }

    private static ReportSummary ParseSummary(Fields fields)
    {
        long format = fields.Number("format");
        if (format != ReportSummary.Format)
        {
            throw new ImportFormatException(fields.Line, $"The report has format {format}, and this release reads "
                + $"format {ReportSummary.Format}. Import it with the release that wrote it.");
        }

        return new(
            fields.Number("cut", MaxRevision), fields.Number("changes"), fields.Flag("complete"),
            fields.Number("historyId"), fields.Number("exportedAtRevision", MaxRevision))
        {
            Name = fields.Has("name") ? fields.Text("name") : null,
        };
    }

    private readonly record struct Fields(JsonElement Json, long Line)
    {
        public JsonElement? Find(string name) =>
            Json.ValueKind == JsonValueKind.Object && Json.TryGetProperty(name, out JsonElement value)
            && value.ValueKind != JsonValueKind.Null ? value : null;

        public bool Has(string name) => Find(name) is not null;

        public string Text(string name) =>
            Find(name) is { ValueKind: JsonValueKind.String } text ? text.GetString()! : throw Invalid(name, "text");

        public bool Flag(string name) => Find(name) is { ValueKind: JsonValueKind.True or JsonValueKind.False } flag
            ? flag.GetBoolean()
            : throw Invalid(name, "true or false");

        public long Number(string name, long max = long.MaxValue) =>
            long.TryParse($"{Find(name)}", NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out long at)
            && at <= max ? at : throw Invalid(name, $"a whole number from 0 to {max}");

        public DateTimeOffset Time(string name) =>
            DateTime.TryParse(Text(name), CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal, out var time)
            && time is { Kind: DateTimeKind.Utc, Year: >= 2000 and < 6000 }
                ? DateTimeOffset.FromUnixTimeMilliseconds(LeaseRow.CheckDeadline(time))
                : throw Invalid(name, "a time with its zone in the years 2000 to 5999");

        public byte[] Bytes(string name) => Find(name + "Base64") switch
        {
            null => Encoding.UTF8.GetBytes(Text(name)),
            { ValueKind: JsonValueKind.String } text when text.TryGetBytesFromBase64(out byte[]? bytes) => bytes,
            _ => throw Invalid(name + "Base64", "standard, padded Base64"),
        };

        public Dictionary<string, string> Headers() =>
            Find("headers") is { } headers ? JsonRecord.ReadHeaders(headers, Line) : [];

        private ImportFormatException Invalid(string name, string expected) => new(Line, Find(name) is { } value
            ? $"'{name}' is {ImportFormatException.Quote(Encoding.UTF8.GetBytes($"{value}"))}, but must be "
                + $"{expected}. {Remedy}"
            : $"The field '{name}' of a divergence report is missing or null. {Remedy}");
    }
}
