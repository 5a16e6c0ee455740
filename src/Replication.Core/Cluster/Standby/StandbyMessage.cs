using System.Text.Json.Serialization;
using Replication.Cluster.Purging;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>What a <see cref="StandbyMessage"/> asks for. The numbers are part of the wire format.</summary>
internal enum StandbyCall
{
    Reply = 0,

    // From any client.
    Status = 1,

    // From an operator.
    Create = 10,
    FirstStart = 11,
    Update = 12,
    Delete = 13,
    Switchover = 14,
    Failover = 15,
    Failback = 16,
    AwaitPromotion = 17,
    AwaitFailback = 18,
    Restore = 19,

    // From the other cluster.
    Heartbeat = 30,
    Join = 31,
    Leave = 32,
    Drain = 33,
    Promise = 34,
    Purge = 35,

    // From another node of this cluster.
    Survey = 50,
    FindCopy = 51,
    Inspect = 52,
    PurgeNode = 53,
}

/// <summary>A request or reply about a standby cluster: the version byte, then this record as <see cref="LinkJson"/>
/// frames it. Each call uses a few of the fields.</summary>
internal sealed record StandbyMessage(StandbyCall Call)
{
    /// <summary>The name under which link transports carry these messages. It is too long for a group.</summary>
    public static readonly string Group = "(cluster)".PadRight(129);

    private const byte Version = 1;

    public static StandbyMessage Reply { get; } = new(StandbyCall.Reply);

    /// <summary>Gets the sending cluster; null for a client.</summary>
    public Guid? From { get; init; }

    /// <summary>Gets the cluster that the sender expects to reach; null for any.</summary>
    public Guid? To { get; init; }

    /// <summary>Gets the sender's record. Every contact can therefore fence a replaced primary.</summary>
    public StandbyRecord? Record { get; init; }

    /// <summary>Gets the name of the sending cluster; null if it has none.</summary>
    public string? ClusterName { get; init; }

    public NodeList? Nodes { get; init; }

    public KeyValueLimits? Limits { get; init; }

    public bool AcceptsForwarding { get; init; }

    /// <summary>Gets the stamps of the facts that the asker has; null if it wants none.</summary>
    public long[]? Known { get; init; }

    public GroupEntry[]? Entries { get; init; }

    /// <summary>Gets the hash of the stores that the asker has, or of those in the reply.</summary>
    public long StoresHash { get; init; }

    /// <summary>Gets the stores, unless the asker has them.</summary>
    public ListedStore[]? Stores { get; init; }

    /// <summary>Gets the <see cref="DeletedHistory.KeyOf"/> each copy whose deletion a standby would follow.</summary>
    public long[]? Histories { get; init; }

    public GroupDeletion[]? Deletions { get; init; }

    /// <summary>Gets the groups to inspect, or a kept copy and the name under which to restore it.</summary>
    public string[]? Names { get; init; }

    public InspectedGroup[]? Inspected { get; init; }

    /// <summary>Gets whether a survey needs positions that include every acknowledged write.</summary>
    public bool Confirms { get; init; }

    /// <summary>Gets whether a survey also tells hosted jobs to release their locks.</summary>
    public bool StopsJobs { get; init; }

    public int Jobs { get; init; }

    public bool IsFull { get; init; }

    public string[]? Problems { get; init; }

    /// <summary>Gets what keeps a standby's leader from watching the primary's lease, or from taking over.</summary>
    public string? FailoverProblem { get; init; }

    /// <summary>Gets the groups for which a survey wants the <see cref="Lags"/> of every replica.</summary>
    public string[]? Unproven { get; init; }

    public GroupLag[]? Lags { get; init; }

    /// <summary>Gets the switchover that is drained or awaited; 0 for a failover.</summary>
    public long Attempt { get; init; }

    /// <summary>Gets how many waits in a row have seen no way for a failback or switchover to go on.</summary>
    public int Stalls { get; init; }

    public bool IsGranted { get; init; }

    public bool IsForced { get; init; }

    public bool IsPeerStopped { get; init; }

    public StandbyDefinition? Definition { get; init; }

    public StandbyUpdate? Update { get; init; }

    public StandbyStatus? Status { get; init; }

    /// <summary>Gets the group whose <see cref="Copy"/> is wanted.</summary>
    public string? Name { get; init; }

    public GeoStatus? Copy { get; init; }

    public ClusterPromotion? Promotion { get; init; }

    public GroupDivergence[]? Reports { get; init; }

    public PurgeMessage? Purge { get; init; }

    public string? Warning { get; init; }

    public LinkError? Error { get; init; }

    public string? ErrorText { get; init; }

    [JsonIgnore]
    public bool IsFromOperator => Call is >= StandbyCall.Create and <= StandbyCall.Restore;

    [JsonIgnore]
    public bool IsFromPeer => Call is >= StandbyCall.Heartbeat and <= StandbyCall.Purge;

    public static StandbyMessage Of(LinkException error) =>
        Reply with { Error = error.Error, ErrorText = error.Message };

    public static StandbyMessage Decode(ReadOnlyMemory<byte> bytes) =>
        bytes.Span is [Version, ..]
        && LinkJson.Unframe(bytes[1..], StandbyJson.Default.StandbyMessage, out _) is { } message
        && message.IsWellFormed()
            ? message
            : throw new LinkException(
                LinkError.Invalid, $"The standby message is malformed or not of version {Version}.");

    /// <summary>Decodes a reply, and throws the error that it carries.</summary>
    public static StandbyMessage DecodeReply(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes) is var reply && reply.ToException() is { } error ? throw error : reply;

    /// <summary>Gets the error that a reply carries; null for none.</summary>
    public LinkException? ToException() => Error is { } error ? new(error, ErrorText ?? "") : null;

    public byte[] Encode() => LinkJson.Frame([Version], this, StandbyJson.Default.StandbyMessage, []);

    private static bool IsValid(ListedStore? store) =>
        store is { Name.Length: > 0, Partitions: null or (> 0 and <= PartitionName.MaxCount) };

    private static bool IsValid(StandbyRecord record) =>
        record is { Epoch: > 0, Terms: { }, Excluded: { }, Gaps: { }, Awaited: { } }
        && Array.TrueForAll(record.Excluded, name => name is not null)
        && Array.TrueForAll(record.Gaps, gap => gap is { Reason: { } } && IsValid(gap.Store));

    // The serializer lets missing properties and the elements of arrays be null.
    private bool IsWellFormed() =>
        Nodes is null or { IsWellFormed: true } && (Record is null || IsValid(Record))
        && Purge?.IsWellFormed() != false
        && Array.TrueForAll(Stores ?? [], IsValid)
        && Array.TrueForAll(Names ?? [], name => name is { Length: > 0 and <= 128 })
        && Array.TrueForAll(Deletions ?? [], each => each is { Group: { }, History.IsWellFormed: true })
        && Array.TrueForAll(Inspected ?? [], each => each is { Name: { }, History.IsWellFormed: true })
        && Array.TrueForAll(
            Entries ?? [],
            entry => entry is { Facts: null }
                or { Facts: { Name: { }, Peers: { }, Reports: { }, State.Position.IsWellFormed: true } });
}

/// <summary>The JSON of the standby record and its messages. <c>StoredNameTests</c> pins the names.</summary>
[JsonSourceGenerationOptions(
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(StandbyMessage))]
internal sealed partial class StandbyJson : JsonSerializerContext;
