using System.Buffers.Binary;
using System.Text.Json.Serialization;
using Replication.Codecs;
using Replication.Geo.Merging;
using Replication.StateMachines;

namespace Replication.Geo.State;

/// <summary>What a link command does besides replacing state and progress. The numbers are part of the format.
/// </summary>
internal enum LinkStep : byte
{
    SetState = 0,

    /// <summary>Fails unless the group is empty.</summary>
    Attach = 1,

    /// <summary>Starts a new history with the random bits in the number.</summary>
    Promote = 2,

    /// <summary>Applies changes through a position.</summary>
    Apply = 3,

    /// <summary>Adds a page to the staged snapshot.</summary>
    Stage = 4,

    /// <summary>Deletes some staged keys.</summary>
    ClearStaged = 5,

    /// <summary>Exchanges the data with the staged snapshot of a position.</summary>
    Switch = 6,

    /// <summary>Stores a numbered part of a payload that is too large for one entry.</summary>
    Part = 7,

    /// <summary>Stores a numbered row of a divergence report.</summary>
    AddReportRow = 8,

    /// <summary>Deletes the rows of a numbered report.</summary>
    DeleteReport = 9,

    /// <summary>Changes the active-active link. A number other than 0 clears its alarms.</summary>
    SetMesh = 10,

    /// <summary>Merges a peer's batch.</summary>
    Merge = 11,

    /// <summary>Deletes some tombstones, or some rows of a deleted active-active link.</summary>
    Collect = 12,

    /// <summary>Discards the history through the revision in the number, and starts a purge on every replica. It needs
    /// format 7, and works in any role.</summary>
    Purge = 13,
}

/// <summary>A command of format 3: the format, the step, the timestamp that the entry must exceed (8 bytes), and this
/// record as <see cref="LinkJson"/> frames it. The proposer decides; the state machine compares and sets.</summary>
/// <param name="Step">What it does.</param>
/// <param name="Version">The <see cref="GeoState.Version"/> that it requires.</param>
internal sealed record LinkCommand(
    [property: JsonPropertyName("Step")] LinkStep Step,
    [property: JsonPropertyName("Version")] long Version)
{
    public const byte Format = 3;

    private const int PrefixBytes = 2 + sizeof(long);

    /// <summary>Gets the <see cref="CopyProgress.Stamp"/> that it requires; null for any.</summary>
    [JsonPropertyName("Stamp")]
    public long? Stamp { get; init; }

    [JsonPropertyName("State")]
    public GeoState? State { get; init; }

    [JsonPropertyName("Progress")]
    public CopyProgress? Progress { get; init; }

    [JsonPropertyName("Position")]
    public LinkPosition? Position { get; init; }

    [JsonPropertyName("Batch")]
    public MergeBatch? Batch { get; init; }

    [JsonPropertyName("Number")]
    public long Number { get; init; }

    /// <summary>Gets whether a promotion follows a complete handover of the source's leases.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("KeepsLeases")]
    public bool KeepsLeases { get; init; }

    /// <summary>Gets whether a store's promotion has every write of its source, and so skips no revision.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsSwitchover")]
    public bool IsSwitchover { get; init; }

    /// <summary>Gets an epoch that later histories must exceed.</summary>
    [JsonPropertyName("KnownEpoch")]
    public int? KnownEpoch { get; init; }

    /// <summary>Gets whether a primary exceeds that epoch at once, with the random bits in the number.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("RaisesEpoch")]
    public bool RaisesEpoch { get; init; }

    /// <summary>Gets how many stored parts come before the payload.</summary>
    [JsonPropertyName("Parts")]
    public int Parts { get; init; }

    [JsonIgnore]
    public ReadOnlyMemory<byte> Payload { get; set; }

    public static bool IsOne(ReadOnlySpan<byte> command) =>
        command.Length > PrefixBytes && command[0] == Format && Enum.IsDefined((LinkStep)command[1]);

    public static bool AddsData(ReadOnlySpan<byte> command) =>
        (LinkStep)command[1] is LinkStep.Apply or LinkStep.Stage or LinkStep.Part or LinkStep.AddReportRow
            or LinkStep.Merge;

    public static bool MayBlock(ReadOnlySpan<byte> command) => (LinkStep)command[1] != LinkStep.SetState;

    public static HybridTimestamp AfterOf(ReadOnlySpan<byte> command) => new(LittleEndian.At(command[2..], 0));

    /// <summary>Decodes a command for which <see cref="IsOne"/> holds; null if it is malformed.</summary>
    public static LinkCommand? TryRead(ReadOnlyMemory<byte> bytes)
    {
        LinkCommand? command =
            LinkJson.Unframe(bytes[PrefixBytes..], LinkCommandJson.Default.LinkCommand, out var payload);
        command?.Payload = payload;
        return command is { Position: null or { IsWellFormed: true }, State: null or { Links: { }, Reports: { } } }
            && command.State?.Mesh?.IsWellFormed != false
            ? command
            : null;
    }

    public byte[] ToPayload()
    {
        // A standby's log time stays above the source's timestamps, so they keep rising after a promotion. A batch may
        // end between two revisions that are both stamped Closed + 1.
        Span<byte> after = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(after, Position?.Closed + 1 ?? 0);
        return LinkJson.Frame(
            [.. CommandEnvelope.Plain, Format, (byte)Step, .. after], this, LinkCommandJson.Default.LinkCommand,
            Payload.Span);
    }
}

/// <summary>The JSON of what only replicas read. It has the options of <see cref="LinkJson"/>.</summary>
[JsonSourceGenerationOptions(
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(LinkCommand))]
internal sealed partial class LinkCommandJson : JsonSerializerContext;
