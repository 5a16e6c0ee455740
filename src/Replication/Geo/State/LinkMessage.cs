using System.Text.Json.Serialization;
using Replication.Geo.Merging;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Geo.State;

/// <summary>What a <see cref="LinkMessage"/> asks for. The numbers are part of the wire format.</summary>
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
    CreateMesh = 50,
    RemovePeer = 51,
    ReadConflicts = 52,
    RaiseEpoch = 60,

    // From another cluster, during a switchover.
    ReadLeases = 63,
}

/// <summary>A request or reply of the link protocol: the version byte, then this record as <see cref="LinkJson"/>
/// frames it. Each call uses a few of the fields.</summary>
internal sealed record LinkMessage(LinkCall Call, string Link)
{
    private const byte Version = 1;
    private const byte UpgradedVersion = 2;

    public static LinkMessage Reply { get; } = new(LinkCall.Reply, "");

    /// <summary>Gets the sending cluster; null for a client.</summary>
    public Guid? From { get; init; }

    /// <summary>Gets the cluster that the sender expects to reach; null for any.</summary>
    public Guid? To { get; init; }

    public long LinkId { get; init; }

    /// <summary>Gets the sender's state. Every contact can therefore fence a replaced primary.</summary>
    public PeerState? Sender { get; init; }

    public GroupProfile? Profile { get; init; }

    public LinkDefinition? Definition { get; init; }

    public LinkUpdate? Update { get; init; }

    public Link? End { get; init; }

    public LinkPosition? Position { get; init; }

    public StorePosition? Awaited { get; init; }

    public SeedProgress? Seed { get; init; }

    public ArbiterClaim? Claim { get; init; }

    public GeoStatus? Status { get; init; }

    public Promotion? Promotion { get; init; }

    public DivergenceReport? Report { get; init; }

    public ActiveActiveLink? ActiveActive { get; init; }

    public Mesh? Mesh { get; init; }

    public MergePull? Pull { get; init; }

    public MergeBatch? Batch { get; init; }

    public MergeConflict[]? Conflicts { get; init; }

    public Guid? Peer { get; init; }

    public LeasePage? Leases { get; init; }

    /// <summary>Gets a report's id, an epoch, or the timestamp that a probe asks the source to reach.</summary>
    public long Number { get; init; }

    public long Row { get; init; }

    public bool IsDone { get; init; }

    /// <summary>Gets what a successful command has left for the operator to do in another cluster.</summary>
    public string? Warning { get; init; }

    public LinkError? Error { get; init; }

    public string? ErrorText { get; init; }

    [JsonIgnore]
    public ReadOnlyMemory<byte> Payload { get; set; }

    /// <summary>Gets or sets whether release 0.2 would misread it. It then has version 2, which 0.2 refuses.</summary>
    [JsonIgnore]
    public bool NeedsUpgrade { get; set; }

    public static LinkMessage Of(LinkException error) => Reply with { Error = error.Error, ErrorText = error.Message };

    public static LinkMessage Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Span is not [Version or UpgradedVersion, ..]
            || LinkJson.Unframe(bytes[1..], LinkJson.Default.LinkMessage, out var payload) is not
            {
                Link: { }, Sender: null or { Position.Epochs.Length: > 0 }, Position: null or { Epochs.Length: > 0 },
                Seed: null or { At.Epochs.Length: > 0 }, End: null or { Name: { }, Self: { }, Peer: { }, Prefix: { } },
                Mesh: null or { IsWellFormed: true },
            } message)
        {
            throw new LinkException(
                LinkError.Invalid, $"The link message is malformed or not of version {Version} or {UpgradedVersion}.");
        }

        message.Payload = payload;
        message.NeedsUpgrade = bytes.Span[0] == UpgradedVersion;
        return message;
    }

    /// <summary>Decodes a reply, and throws the error that it carries.</summary>
    public static LinkMessage DecodeReply(ReadOnlyMemory<byte> bytes) =>
        Decode(bytes) is var reply && reply.Error is { } error
            ? throw new LinkException(error, reply.ErrorText ?? "")
            : reply;

    public byte[] Encode() =>
        LinkJson.Frame([NeedsUpgrade ? UpgradedVersion : Version], this, LinkJson.Default.LinkMessage, Payload.Span);
}

/// <summary>What a cluster tells the other end of a link. In a reply, it comes from a linearizable read.</summary>
/// <param name="Role">Its role.</param>
/// <param name="Epoch">Its epoch.</param>
/// <param name="Position">Its position.</param>
internal sealed record PeerState(GeoRole Role, long Epoch, LinkPosition Position)
{
    /// <summary>Gets whether it ships changes over this link.</summary>
    public bool Ships { get; init; }

    /// <summary>Gets whether its position includes every acknowledged write.</summary>
    public bool IsCurrent { get; init; }

    /// <summary>Gets the revision after which it needs the source's history; null if none yet.</summary>
    public long? Needs { get; init; }

    public ClusterAddress? Primary { get; init; }

    public TimeSpan? Rpo { get; init; }

    public bool IsPaused { get; init; }

    /// <inheritdoc cref="GroupHead.IsUpgraded"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsUpgraded { get; init; }
}

internal sealed record GroupProfile(Guid ClusterId, GroupKind Kind, KeyValueLimits Limits)
{
    /// <inheritdoc cref="GroupHead.IsUpgraded"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsUpgraded { get; init; }
}

/// <summary>The balances of the leases in a range of ids. A request gives only the start.</summary>
internal sealed record LeasePage(long From, long Before = long.MaxValue, long[]? Balances = null);

/// <summary>A request about the primary's lease at the arbiter, or in a reply the current owner.</summary>
internal sealed record ArbiterClaim(ArbiterStep Step, Guid Cluster, long Epoch, TimeSpan Duration)
{
    /// <summary>Gets whether the owner's lease has ended; null if the arbiter does not say.</summary>
    public bool? IsExpired { get; init; }
}

internal enum ArbiterStep
{
    /// <summary>Names the first owner.</summary>
    Create = 0,

    /// <summary>Extends the owner's lease.</summary>
    Renew = 1,

    /// <summary>Replaces an owner of a lower epoch whose lease has ended.</summary>
    TakeOver = 2,

    /// <summary>Replaces an owner of a lower epoch that has durably stopped.</summary>
    Inherit = 3,

    /// <summary>Removes the owner, so that nobody can take over.</summary>
    Remove = 4,
}
