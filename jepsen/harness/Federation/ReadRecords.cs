using System.Text.Json;
using System.Text.Json.Serialization;
using Replication;
using Replication.Federation;
using Replication.Testing.Checkers;

namespace Harness.Federation;

/// <summary>The argument of "read": a get, or what remains of a scan. The end of the range is exclusive.</summary>
/// <param name="Levels">The level and its fallbacks, in their text form.</param>
internal sealed record ReadRequest(string From, string To, string Levels, PartialResults Partial)
{
    public bool Reverse { get; init; }

    /// <summary>Gets the coverage of the scan's earlier pages.</summary>
    public ReadPart[] Earlier { get; init; } = [];

    /// <summary>Splits the range after a key, in scan order.</summary>
    public (ReadRequest Passed, ReadRequest Remaining) SplitAfter(string key) => Reverse
        ? (this with { From = key }, this with { To = key })
        : (this with { To = key + '\0' }, this with { From = key + '\0' });
}

/// <summary>The result of "read". A read that was denied as a whole has a null result instead.</summary>
internal sealed record ReadResponse(ReadItem[] Items, ReadPart[] Coverage, bool HasMore = false);

internal sealed record ReadItem(string Key, string Value);

/// <summary>A <see cref="CoverageEntry"/>.</summary>
internal sealed record ReadPart(string From, string To, CoverageStatus Status)
{
    public string? Region { get; init; }

    public ReadLevel? Level { get; init; }

    public long Revision { get; init; }

    public TimeSpan? Staleness { get; init; }

    public bool IsHedged { get; init; }

    public string? Reason { get; init; }

    [JsonIgnore]
    public bool IsServed => Status is CoverageStatus.Ok or CoverageStatus.Stale;
}

/// <summary>Stores these records in a history as JSON text, because history values have no objects.</summary>
internal static class ReadRecords
{
    private static readonly JsonSerializerOptions Options = new(JsonSerializerOptions.Strict)
    {
        Converters = { new JsonStringEnumConverter() },
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    public static HistoryValue Encode<T>(T record) => HistoryValue.FromText(JsonSerializer.Serialize(record, Options));

    public static T Decode<T>(HistoryValue value) =>
        JsonSerializer.Deserialize<T>(value.Text, Options) ?? throw new FormatException($"{value} holds no record.");
}
