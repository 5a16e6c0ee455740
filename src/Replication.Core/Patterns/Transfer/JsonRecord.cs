using System.Buffers;
using System.Collections.Frozen;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Patterns.Transfer;

/// <summary>Turns one JSON object at a time into a record of an import.</summary>
internal sealed class JsonRecord : IDisposable
{
    /// <summary>The <see cref="ImportOptions.ValueField"/> that selects the whole object or row.</summary>
    public const string Whole = ".";

    private const NumberStyles Decimals = NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    private static readonly FrozenDictionary<string, Field> StoreFields = Table(
        [Field.Key, Field.KeyBase64, Field.ExpiresAt, Field.TtlMs, Field.Lease],
        [
            "version", "createRevision", "modRevision", "changeCount", "found", "node", "consistency", "stalenessMs",
            "revision", "timestamp", "sessionToken", "partition",
        ]);

    private static readonly FrozenDictionary<string, Field> LogFields =
        Table([Field.Headers, Field.Partition], ["position", "time", "cursor"]);

    private readonly Import _import;
    private readonly bool _isLog;
    private readonly ArrayBufferWriter<byte> _key = new();
    private readonly ArrayBufferWriter<byte> _value = new();
    private readonly Utf8JsonWriter _valueWriter;
    private long _line;
    private Part _parts;
    private Expiry _expiry;
    private long _lease;
    private int? _partition;
    private Dictionary<string, string>? _headers;
    private ILookup<string, string>? _frame;

    public JsonRecord(Import import)
    {
        (_import, _isLog) = (import, import.IsLog);
        _valueWriter = new(_value, ExportWriter.JsonOptions);
        Frame = new(HasChosenFields ? null : _isLog ? ExportFrame.Log : ExportFrame.Store);
    }

    private enum Field
    {
        Ignored, Key, KeyBase64, Value, ValueBase64, ExpiresAt, TtlMs, Lease, Headers, Export, Partition,
    }

    [Flags]
    private enum Part { None = 0, Key = 1, Value = 2, Expiry = 4, Lease = 8, Headers = 16, Export = 32, Partition = 64 }

    public ExportFrame Frame { get; }

    private bool HasChosenFields => _import.Options is not { KeyField: null, ValueField: null };

    private string OtherObjects => _isLog
        ? $"To import other objects, set ImportOptions.ValueField to a field, or to '{Whole}' for the whole object."
        : "To import other objects, name their key field with ImportOptions.KeyField.";

    /// <summary>Reads an object from its first token. Returns false if the buffer ends within it.</summary>
    public bool TryRead(ref Utf8JsonReader reader, long line)
    {
        Reset(line);
        if (HasChosenFields)
        {
            return TryReadFrame(ref reader) || TryReadChosenFields(ref reader);
        }

        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.EndObject)
            {
                return true;
            }

            Field field = FieldOf(ref reader);
            if (!reader.Read() || !TryReadField(ref reader, field))
            {
                break;
            }
        }

        return false;
    }

    /// <summary>Reads the value of a map's key. Returns false if the buffer ends within it.</summary>
    public bool TryReadValue(ref Utf8JsonReader reader, string key, long line)
    {
        Reset(line);
        _parts = reader.TokenType != JsonTokenType.Null ? Part.Key : throw Missing(key);
        Encoding.UTF8.GetBytes(key, _key);
        return TryReadField(ref reader, Field.Value);
    }

    /// <summary>Hands the object that was read to the import.</summary>
    public void Submit()
    {
        if (_parts == Part.Export)
        {
            Frame.Read(_frame!, _line);
            _import.Source ??= _frame!["name"].FirstOrDefault();
            if (_frame!.Contains(ExportFrame.Filtered) && !_import.Options.AllowFiltered)
            {
                throw new ImportFormatException(_line, "This export is filtered, so its values may lack masked fields, "
                    + "which the import would erase. Export again as a caller who may read everything, or accept the "
                    + "loss with ImportOptions.AllowFiltered.");
            }

            return;
        }

        if (!_isLog && (_parts & Part.Key) == 0)
        {
            throw Missing(_import.Options.KeyField ?? "key");
        }

        if ((_parts & Part.Value) == 0)
        {
            throw Missing(_import.Options.ValueField ?? "value");
        }

        if ((_parts & (Part.Lease | Part.Expiry)) == Part.Lease)
        {
            throw Error("The key has a lease, and a scan does not say when it ends. Use an export, which does, or "
                + "make all keys permanent with ImportOptions.IgnoreExpiry.");
        }

        Frame.Records++;
        (_import as PartitionedLogImport)?.SourcePartition = _partition;
        Expiry expiry = _expiry.Ttl is null ? _expiry : _expiry with { Lease = _lease };
        _import.Add(_line, _key.WrittenSpan, _value.WrittenSpan, expiry, _headers);
    }

    public void Dispose() => _valueWriter.Dispose();

    // The ignored fields are those that the tool prints with --json.
    private static FrozenDictionary<string, Field> Table(Field[] own, string[] ignored) => own
        .Concat([Field.Value, Field.ValueBase64, Field.Export])
        .Select(field => KeyValuePair.Create(JsonNamingPolicy.CamelCase.ConvertName($"{field}"), field))
        .Concat(ignored.Select(name => KeyValuePair.Create(name, Field.Ignored)))
        .ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    private static void CopyText(ref Utf8JsonReader reader, ArrayBufferWriter<byte> target)
    {
        Span<byte> room = target.GetSpan(reader.ValueSpan.Length);
        if (reader.ValueIsEscaped)
        {
            target.Advance(reader.CopyString(room));
            return;
        }

        reader.ValueSpan.CopyTo(room);
        target.Advance(reader.ValueSpan.Length);
    }

    private void Reset(long line)
    {
        (_line, _parts, _expiry, _lease, _headers, _partition) = (line, Part.None, default, 0, null, null);
        _key.ResetWrittenCount();
        _value.ResetWrittenCount();
    }

    private Field FieldOf(ref Utf8JsonReader reader) =>
        reader.ValueSpan.SequenceEqual("value"u8) ? Field.Value
        : reader.ValueSpan.SequenceEqual("key"u8) && !_isLog ? Field.Key
        : FieldOf(reader.GetString()!, _isLog ? LogFields : StoreFields);

    private Field FieldOf(string name, FrozenDictionary<string, Field> fields) =>
        fields.TryGetValue(name, out Field field)
            ? field
            : throw Error($"The field '{Excerpt.Of(name)}' is unknown{Spelling.Hint(name, fields.Keys)}. "
                + OtherObjects);

    /// <summary>Advances the reader only if the object is the whole first or last line of an export.</summary>
    private bool TryReadFrame(ref Utf8JsonReader reader)
    {
        Utf8JsonReader ahead = reader;
        if (ahead.Read() && ahead.TokenType == JsonTokenType.PropertyName && ahead.ValueTextEquals(ExportFrame.Field)
            && ahead.Read() && ahead.TokenType == JsonTokenType.StartObject && TryReadNested(ref ahead, Part.Export)
            && ahead.Read() && ahead.TokenType == JsonTokenType.EndObject && ExportFrame.Matches(_frame!))
        {
            reader = ahead;
            _parts = Part.Export;
            return true;
        }

        return false;
    }

    private bool TryReadChosenFields(ref Utf8JsonReader reader)
    {
        Utf8JsonReader whole = reader;
        string? valueField = _import.Options.ValueField is Whole ? null : _import.Options.ValueField;
        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.EndObject)
            {
                return valueField is not null || TryReadField(ref whole, Field.Value);
            }

            string name = reader.GetString()!;
            bool isKey = name.Equals(_import.Options.KeyField, StringComparison.OrdinalIgnoreCase);
            bool isValue = name.Equals(valueField, StringComparison.OrdinalIgnoreCase);
            if (!reader.Read())
            {
                break;
            }

            Utf8JsonReader key = reader;
            Field other = !isKey && valueField is not null && Frame.IsOpen ? PropertyOf(name) : Field.Ignored;
            if ((isKey && !TryReadField(ref key, Field.Key))
                || !TryReadField(ref reader, isValue ? Field.Value : other))
            {
                break;
            }
        }

        return false;
    }

    // The records of an export keep their expiry or headers, whichever fields give the key and the value.
    private Field PropertyOf(string name) => (_isLog ? LogFields : StoreFields).GetValueOrDefault(name) is var field
        && field is Field.ExpiresAt or Field.TtlMs or Field.Lease or Field.Headers ? field : Field.Ignored;

    private bool TryReadField(ref Utf8JsonReader reader, Field field)
    {
        JsonTokenType token = reader.TokenType;
        Part part = field switch
        {
            _ when token == JsonTokenType.Null => Part.None,
            Field.Key or Field.KeyBase64 => Part.Key,
            Field.Value or Field.ValueBase64 => Part.Value,
            Field.ExpiresAt or Field.TtlMs when !_import.Options.IgnoreExpiry => Part.Expiry,
            Field.Lease when !_import.Options.IgnoreExpiry => Part.Lease,
            Field.Headers => Part.Headers,
            Field.Export => Part.Export,
            Field.Partition => Part.Partition,
            _ => Part.None,
        };
        _parts |= (_parts & part) == 0 ? part : throw Repeated(part);
        switch (part)
        {
            case Part.None:
                return reader.TrySkip();
            case Part.Lease:
                _lease = long.TryParse(reader.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out long id)
                    ? id
                    : throw Error($"'lease' is {ImportFormatException.Quote(reader.ValueSpan)}. Give a lease's id.");
                return true;
            case Part.Key or Part.Value when field is Field.KeyBase64 or Field.ValueBase64:
                (part == Part.Key ? _key : _value).Write(ReadBase64(ref reader));
                return true;
            case Part.Key or Part.Value when token is JsonTokenType.String or JsonTokenType.Number:
                CopyText(ref reader, part == Part.Key ? _key : _value);
                return true;
            case Part.Export when token != JsonTokenType.StartObject:
                throw Error($"The field '{ExportFrame.Field}' is reserved. {OtherObjects}");
            case Part.Partition:
                _partition = int.TryParse(reader.ValueSpan, Decimals, CultureInfo.InvariantCulture, out int at)
                    ? at
                    : throw Error("'partition' must be a whole number of at least 0.");
                return true;
            case Part.Expiry:
                _expiry = field == Field.TtlMs ? ReadTtl(ref reader) : ReadDeadline(ref reader);
                return true;
            default:
                return TryReadNested(ref reader, part);
        }
    }

    private bool TryReadNested(ref Utf8JsonReader reader, Part part)
    {
        if (BoundedJson.TryParse(ref reader, _line, KeyValueFormat.ValueBytesMax) is not { } parsed)
        {
            return false;
        }

        using JsonDocument document = parsed;
        if (part == Part.Value)
        {
            _valueWriter.Reset();
            document.WriteTo(_valueWriter);
            _valueWriter.Flush();
        }
        else if (part == Part.Key)
        {
            Encoding.UTF8.GetBytes(ReadTypedKey(document.RootElement), _key);
        }
        else if (part == Part.Headers)
        {
            _headers = ReadHeaders(document.RootElement, _line);
        }
        else
        {
            _frame = document.RootElement.EnumerateObject().ToLookup(field => field.Name, field => $"{field.Value}");
        }

        return true;
    }

    // MongoDB's Extended JSON wraps a value in an object that names its type.
    private string ReadTypedKey(JsonElement json) => json.ValueKind switch
    {
        JsonValueKind.String or JsonValueKind.Number => json.ToString(),
        JsonValueKind.Object when json.EnumerateObject().ToArray() is [var only] => only.Name switch
        {
            "$oid" or "$uuid" or "$date" or "$numberInt" or "$numberLong" or "$numberDouble" or "$numberDecimal" =>
                ReadTypedKey(only.Value),
            "$binary" when only.Value.ValueKind == JsonValueKind.Object
                && only.Value.TryGetProperty("base64", out JsonElement text) => ReadTypedKey(text),
            _ => throw BadKey(),
        },
        _ => throw BadKey(),
    };

    private ImportFormatException BadKey() =>
        Error("""The key must be a string, a number or a MongoDB id such as {"$oid":"..."}.""");

    public static Dictionary<string, string> ReadHeaders(JsonElement json, long line)
    {
        Dictionary<string, string> headers = [];
        return json.ValueKind == JsonValueKind.Object && json.EnumerateObject().All(header =>
            header is { Name.Length: > 0, Value.ValueKind: JsonValueKind.String }
            && headers.TryAdd(header.Name, header.Value.GetString()!))
            ? headers
            : throw new ImportFormatException(
                line, "'headers' must be an object of strings, whose names are distinct and not empty.");
    }

    private byte[] ReadBase64(ref Utf8JsonReader reader) =>
        reader.TokenType == JsonTokenType.String && reader.TryGetBytesFromBase64(out byte[]? bytes)
            ? bytes
            : throw Error($"{ImportFormatException.Quote(reader.ValueSpan)} is not standard, padded Base64.");

    private Expiry ReadTtl(ref Utf8JsonReader reader)
    {
        return long.TryParse(reader.ValueSpan, Decimals, CultureInfo.InvariantCulture, out long milliseconds)
            && milliseconds is >= LeaseRow.MinTtl and <= LeaseRow.MaxTtl
            ? new(milliseconds)
            : throw Error($"'ttlMs' is {ImportFormatException.Quote(reader.ValueSpan)}. Give whole milliseconds, from "
                + $"{LeaseRow.MinTtl} to {LeaseRow.MaxTtl} (365 days).");
    }

    private Expiry ReadDeadline(ref Utf8JsonReader reader) =>
        reader.TokenType == JsonTokenType.String && reader.GetString() is [_, _, _, _, '-', ..] text
        && DateTime.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal, out DateTime time)
        && time is { Kind: DateTimeKind.Utc, Year: >= 2000 and < 6000 }
            ? new(LeaseRow.CheckDeadline(time))
            : throw Error($"'expiresAt' is {ImportFormatException.Quote(reader.ValueSpan)}. Give a time with its zone "
                + "in the years 2000 to 5999, such as 2030-01-31T12:00:00Z.");

    private ImportFormatException Repeated(Part part) =>
        Error($"The record gives its {part.ToString().ToLowerInvariant()} twice. Remove one of the fields.");

    private ImportFormatException Missing(string field) =>
        Error($"The field '{Excerpt.Of(field)}' is missing or null. Fill it in, or remove the record.");

    private ImportFormatException Error(string problem) => new(_line, problem);
}
