using System.Text.Json;
using Replication.Primitives;

namespace Replication.Patterns.Transfer;

/// <summary>Follows the one object around the records of an input. It holds them in an array, or is a map from keys to
/// values.</summary>
/// <param name="array">The field with the array; null for a map.</param>
/// <param name="isDetected">Whether the user did not choose it, so that any doubt is an error.</param>
internal sealed class JsonWrapper(string? array, bool isDetected)
{
    public const int SampleBytes = 1 << 20;

    private const string Choose = "Name the field with the records, or '.' for a map of keys to values, with "
        + "ImportOptions.RecordsField.";

    private bool _hasStarted;
    private bool _hasArray;
    private bool _isInArray;
    private bool _isInOtherArray;

    public bool IsMap => array is null;

    /// <summary>Gets the name of the current field.</summary>
    public string Field { get; private set; } = "";

    /// <summary>Returns null unless the options name a wrapper, or the input is one object that is no record.</summary>
    public static JsonWrapper? Find(ReadOnlySpan<byte> sample, JsonReaderState state, Import import)
    {
        ImportOptions options = import.Options;
        bool allowsMap = !import.IsLog && options.KeyField is null;
        if (options.RecordsField is { } chosen)
        {
            return chosen != JsonRecord.Whole ? new(chosen, isDetected: false)
                : allowsMap ? new(null, isDetected: false)
                : throw new ArgumentException(
                    "A map has its own keys. It needs a store, and no ImportOptions.KeyField.");
        }

        if (ReadFields(sample, state) is not [_, ..] fields || fields.Exists(each => IsRecordField(each.Name, options)))
        {
            return null;
        }

        string? array = fields.Find(each => each.HasObjects).Name;
        if (options is { KeyField: null, ValueField: JsonRecord.Whole })
        {
            if (array is not null)
            {
                string name = Excerpt.Of(array);
                import.Warn($"The whole input is one record. For one per item of '{name}', add --records {name}.");
            }

            return null;
        }

        return array is not null || allowsMap ? new(array, isDetected: true) : null;
    }

    /// <summary>Takes the next token outside a record, and tells whether a record or a map's value starts with it.
    /// </summary>
    public bool StartsRecord(ref Utf8JsonReader reader, long line)
    {
        switch (reader.CurrentDepth, reader.TokenType)
        {
            case (0, JsonTokenType.StartObject) when !_hasStarted:
                _hasStarted = true;
                return false;
            case (0, JsonTokenType.EndObject):
                return IsMap || _hasArray ? false
                    : throw new ImportFormatException(line, $"The input has no array '{array}'. {Choose}");
            case (0, _):
                throw new ImportFormatException(line, "The input must be one object that holds all records. If each "
                    + "object is a record, name its key with ImportOptions.KeyField instead.");
            case (1, JsonTokenType.PropertyName):
                Field = ReadName(ref reader, line);
                return false;
            case (1, var token):
                bool isArray = token == JsonTokenType.StartArray;
                _isInArray = isArray && Field.Equals(array, StringComparison.OrdinalIgnoreCase);
                (_isInOtherArray, _hasArray) = (isArray && !_isInArray, _hasArray || _isInArray);
                return IsMap;
            case (2, JsonTokenType.StartObject) when _isInOtherArray && isDetected:
                throw new ImportFormatException(
                    line, $"The records could be in '{Excerpt.Of(array)}' or in '{Excerpt.Of(Field)}'. {Choose}");
            default:
                return _isInArray;
        }
    }

    private static string ReadName(ref Utf8JsonReader reader, long line)
    {
        try
        {
            return reader.GetString()!;
        }
        catch (InvalidOperationException error)
        {
            throw ImportFormatException.BadText(line, error);
        }
    }

    private static bool IsRecordField(string name, ImportOptions options) =>
        name.Equals(ExportFrame.Field, StringComparison.OrdinalIgnoreCase)
        || ((options.KeyField ?? options.ValueField) is { } chosen
            ? name.Equals(chosen, StringComparison.OrdinalIgnoreCase)
            : name.ToUpperInvariant() is "KEY" or "KEYBASE64" or "VALUE" or "VALUEBASE64" or "_ID");

    // Lists the fields as far as the sample has them; null unless it is a single object.
    private static List<(string Name, bool HasObjects)>? ReadFields(ReadOnlySpan<byte> sample, JsonReaderState state)
    {
        Utf8JsonReader reader = new(sample, isFinalBlock: false, state);
        List<(string Name, bool HasObjects)> fields = [];
        try
        {
            for (JsonTokenType previous = JsonTokenType.None; reader.Read(); previous = reader.TokenType)
            {
                switch (reader.CurrentDepth, previous, reader.TokenType)
                {
                    case (0, JsonTokenType.None, JsonTokenType.StartObject) or (0, _, JsonTokenType.EndObject):
                        break;
                    case (0, _, _):
                        return null;
                    case (1, _, JsonTokenType.PropertyName):
                        fields.Add((reader.GetString()!, false));
                        break;
                    case (2, JsonTokenType.StartArray, JsonTokenType.StartObject):
                        fields[^1] = (fields[^1].Name, true);
                        break;
                }
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            // The import reports it with its line.
        }

        return fields;
    }
}
