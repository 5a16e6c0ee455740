using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.Patterns.Collections;

/// <summary>Where a pass is in one partition, which stores this beside the items. Part of the format.</summary>
internal sealed record PassCheckpoint
{
    public int Version { get; set; } = 1;

    /// <summary>Gets or sets the history in which the pass began; 0 before its first page.</summary>
    public long HistoryId { get; set; }

    /// <summary>Gets or sets the revision after which the pass has not yet followed the changes.</summary>
    public long Revision { get; set; }

    /// <summary>Gets or sets the last id that the scan has checked.</summary>
    public byte[] After { get; set; } = [];

    public bool IsScanned { get; set; }

    public long Checked { get; set; }

    public long Upgraded { get; set; }

    public long Failed { get; set; }

    public string? LastError { get; set; }

    /// <summary>Reads a checkpoint. Without a usable one, the pass starts over.</summary>
    /// <param name="json">The stored value.</param>
    /// <param name="historyId">The partition's history. A failover or restore may have undone rewrites.</param>
    public static PassCheckpoint Read(ReadOnlySpan<byte> json, long historyId)
    {
        try
        {
            return !json.IsEmpty && JsonSerializer.Deserialize(json, PassJson.Default.PassCheckpoint) is
            { Version: 1, After: not null } found && found.HistoryId == historyId ? found : new();
        }
        catch (JsonException)
        {
            return new();
        }
    }

    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, PassJson.Default.PassCheckpoint);

    public UpgradeProgress ToProgress() => new()
    {
        IsComplete = IsScanned && Failed == 0,
        Checked = Checked,
        Upgraded = Upgraded,
        Failed = Failed,
        LastError = LastError,
    };
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(PassCheckpoint))]
internal sealed partial class PassJson : JsonSerializerContext;
