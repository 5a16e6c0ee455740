using System.Text.Json.Serialization;
using Replication.Geo.Merging;

namespace Replication.Geo.State;

/// <summary>What a <see cref="LinkMessage"/> asks for. The numbers are part of the wire format. Their order
/// means nothing: <c>LinkCallTraits</c> decides who may call.</summary>
internal enum LinkCall
{
    Reply = 0,

    // From any client.
    Status = 1,

    // From another cluster.
    Describe = 10,
    Register = 11,
    Unregister = 12,
    Probe = 13,
    AwaitPosition = 14,
    Drain = 15,
    Arbitrate = 16,
    StreamChanges = 17,
    StreamSnapshot = 18,
    Inspect = 19,

    // From another cluster, for an active-active link.
    DescribeMesh = 20,
    CheckJoin = 21,
    Join = 22,
    Leave = 23,
    Pull = 24,

    // From an operator, or forwarded by the other end of the link.
    Pause = 30,
    Resume = 31,

    // From an operator.
    Create = 40,
    Switchover = 41,
    Failover = 42,
    Failback = 43,
    Delete = 44,
    ReadReport = 45,
    DeleteReport = 46,
    Update = 47,
    CheckCreate = 48,
    ForceFailover = 49,
    CreateMesh = 50,
    RemovePeer = 51,
    ReadConflicts = 52,
    RaiseEpoch = 60,

    // From another cluster, during a switchover.
    ReadLeases = 63,

    // For a standby cluster: two from an operator, and one from the other cluster.
    Verify = 70,
    Empty = 71,
    Digest = 72,
}

/// <summary>A request or reply of the link protocol: the version byte, then this record as <see cref="LinkJson"/>
/// frames it. Each call uses a few of the fields.</summary>
internal sealed record LinkMessage(
    [property: JsonPropertyName("Call")] LinkCall Call,
    [property: JsonPropertyName("Link")] string Link)
{
    private const byte Version = 1;

    // Release 0.5 sends some requests with this version, which has the same layout.
    private const byte AlternateVersion = 2;

    public static LinkMessage Reply { get; } = new(LinkCall.Reply, "");

    /// <summary>Gets the sending cluster; null for a client.</summary>
    [JsonPropertyName("From")]
    public Guid? From { get; init; }

    /// <summary>Gets the cluster that the sender expects to reach; null for any.</summary>
    [JsonPropertyName("To")]
    public Guid? To { get; init; }

    [JsonPropertyName("LinkId")]
    public long LinkId { get; init; }

    /// <summary>Gets the sender's state. Every contact can therefore fence a replaced primary.</summary>
    [JsonPropertyName("Sender")]
    public PeerState? Sender { get; init; }

    [JsonPropertyName("Profile")]
    public GroupProfile? Profile { get; init; }

    [JsonPropertyName("Definition")]
    public LinkDefinition? Definition { get; init; }

    [JsonPropertyName("Update")]
    public LinkUpdate? Update { get; init; }

    [JsonPropertyName("End")]
    public Link? End { get; init; }

    [JsonPropertyName("Position")]
    public LinkPosition? Position { get; init; }

    [JsonPropertyName("Awaited")]
    public StorePosition? Awaited { get; init; }

    /// <summary>Gets the segment of the awaited position; 0 if it has no identity.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("AwaitedSegment")]
    public long AwaitedSegment { get; init; }

    /// <summary>Gets whether the reply must have all segments of the history.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("WantsSegments")]
    public bool WantsSegments { get; init; }

    /// <summary>Gets the sender's record of having replaced the receiver, which may no longer have the link.</summary>
    [JsonPropertyName("Predecessor")]
    public Predecessor? Predecessor { get; init; }

    /// <summary>Gets the switchover that a drain belongs to; 0 if the standby cannot call it off.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Attempt")]
    public long Attempt { get; init; }

    /// <summary>Gets whether an operator states that the primary is stopped.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsPrimaryStopped")]
    public bool IsPrimaryStopped { get; init; }

    /// <summary>Gets whether an inspected source has a link of the requested name to another cluster.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsNameTaken")]
    public bool IsNameTaken { get; init; }

    [JsonPropertyName("Seed")]
    public SeedProgress? Seed { get; init; }

    [JsonPropertyName("Claim")]
    public ArbiterClaim? Claim { get; init; }

    [JsonPropertyName("Status")]
    public GeoStatus? Status { get; init; }

    [JsonPropertyName("Promotion")]
    public Promotion? Promotion { get; init; }

    [JsonPropertyName("Report")]
    public DivergenceReport? Report { get; init; }

    [JsonPropertyName("ActiveActive")]
    public ActiveActiveLink? ActiveActive { get; init; }

    [JsonPropertyName("Mesh")]
    public Mesh? Mesh { get; init; }

    [JsonPropertyName("Pull")]
    public MergePull? Pull { get; init; }

    /// <summary>Gets how much a pull takes in all, in consecutive batches. Without it, the reply is one batch.
    /// </summary>
    [JsonPropertyName("PullBytes")]
    public long? PullBytes { get; init; }

    [JsonPropertyName("Batch")]
    public MergeBatch? Batch { get; init; }

    [JsonPropertyName("Conflicts")]
    public MergeConflict[]? Conflicts { get; init; }

    [JsonPropertyName("Peer")]
    public Guid? Peer { get; init; }

    /// <summary>Gets the sender's nodes, which a <see cref="LinkCall.Describe"/> may announce.</summary>
    [JsonPropertyName("Nodes")]
    public NodeList? Nodes { get; init; }

    [JsonPropertyName("Digest")]
    public PageDigest? Digest { get; init; }

    [JsonPropertyName("Leases")]
    public LeasePage? Leases { get; init; }

    /// <summary>Gets the wire field behind <see cref="ReportId"/> and the properties after it, of which a message has
    /// at most one. Only the serializer uses it directly. Give a new value its own field.</summary>
    [JsonPropertyName("Number")]
    public long Number { get; init; }

    [JsonPropertyName("Row")]
    public long Row { get; init; }

    [JsonPropertyName("IsDone")]
    public bool IsDone { get; init; }

    /// <summary>Gets what a successful command has left for the operator to do in another cluster.</summary>
    [JsonPropertyName("Warning")]
    public string? Warning { get; init; }

    [JsonPropertyName("Error")]
    public LinkError? Error { get; init; }

    [JsonPropertyName("ErrorText")]
    public string? ErrorText { get; init; }

    [JsonIgnore]
    public ReadOnlyMemory<byte> Payload { get; set; }

    /// <summary>Gets the divergence report to read or delete.</summary>
    internal long ReportId { get => Number; init => Number = value; }

    /// <summary>Gets the epoch to raise to, the resulting one, or that of a link that moves or registers.</summary>
    internal long Epoch { get => Number; init => Number = value; }

    /// <summary>Gets the log time that a probe asks the source to reach.</summary>
    internal long Timestamp { get => Number; init => Number = value; }

    /// <summary>Gets the conflict after which a page starts.</summary>
    internal long AfterConflictId { get => Number; init => Number = value; }

    /// <summary>Gets the <see cref="GeoState.Version"/> at which a join was checked.</summary>
    internal long StateVersion { get => Number; init => Number = value; }

    public static LinkMessage Of(LinkException error) => Reply with { Error = error.Error, ErrorText = error.Message };

    public static LinkMessage Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Span is not [Version or AlternateVersion, ..]
            || LinkJson.Unframe(bytes[1..], LinkJson.Default.LinkMessage, out var payload) is not
            {
                Link: { }, Sender: null or { Position.IsWellFormed: true }, Position: null or { IsWellFormed: true },
                Seed: null or { At.IsWellFormed: true }, End: null or { Name: { }, Self: { }, Peer: { }, Prefix: { } },
                Predecessor: null or { Link: { Name: { }, Self: { }, Peer: { }, Prefix: { } } },
                Mesh: null or { IsWellFormed: true },
                Nodes: null or { IsWellFormed: true },
            } message)
        {
            throw new LinkException(
                LinkError.Invalid, $"The link message is malformed or not of version {Version} or {AlternateVersion}.");
        }

        message.Payload = payload;
        return message;
    }

    /// <summary>Decodes a reply, and throws the error that it carries.</summary>
    public static LinkMessage DecodeReply(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes) is var reply && reply.Error is { } error
            ? throw new LinkException(error, reply.ErrorText ?? "")
            : reply;

    public byte[] Encode() => LinkJson.Frame([Version], this, LinkJson.Default.LinkMessage, Payload.Span);
}

internal sealed record GroupProfile(
    [property: JsonPropertyName("ClusterId")] Guid ClusterId,
    [property: JsonPropertyName("Kind")] GroupKind Kind,
    [property: JsonPropertyName("Limits")] KeyValueLimits Limits)
{
    /// <summary>Gets a flag that release 0.5 requires of the other end. This release always sets it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsUpgraded")]
    public bool IsUpgraded { get; init; }

    /// <summary>Gets whether the group serves in format 6 or later. A cluster without this flag is refused.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("AllowsIndexes")]
    public bool AllowsIndexes { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("AllowsIndexRules")]
    public bool AllowsIndexRules { get; init; }
}

/// <summary>The hash of a page of a group's data.</summary>
/// <param name="Next">In a request, where the page starts. In a reply, where the next does; null after the last.
/// </param>
internal sealed record PageDigest([property: JsonPropertyName("Next")] byte[]? Next = null)
{
    [JsonPropertyName("Revision")]
    public long Revision { get; init; }

    [JsonPropertyName("Items")]
    public long Items { get; init; }

    [JsonPropertyName("Hash")]
    public long Hash { get; init; }
}

/// <summary>The balances of the leases in a range of ids. A request gives only the start.</summary>
internal sealed record LeasePage(
    [property: JsonPropertyName("From")] long From,
    [property: JsonPropertyName("Before")] long Before = long.MaxValue,
    [property: JsonPropertyName("Balances")] long[]? Balances = null);
