namespace Replication.Transport;

/// <summary>First value of a peer message on the wire. Numbers are never given to another message.</summary>
internal enum PeerMessageKind : byte
{
    RequestVote = 1,
    RequestVoteReply = 2,
    AppendEntries = 3,
    AppendEntriesReply = 4,
    Heartbeat = 5,
    HeartbeatReply = 6,
    ReadIndexRequest = 7,
    ReadIndexReply = 8,
    TimeoutNow = 9,
    ForwardedProposal = 32,
    ForwardedProposalReply = 33,
    SnapshotOffer = 34,
    SnapshotRequest = 35,
    SnapshotChunk = 36,
    SnapshotRefusal = 37,
    ResourceReport = 38,
    FormatPoll = 39,
    Catalog = 40,
    ShipmentOffer = 41,
    HealthReport = 44,
    ClockReport = 45,
    Placement = 46,
    TracedProposal = 48,
    RepairReport = 49,
    RepairEntries = 50,
    Drop = 51,
    ClockReading = 55,
    Recovery = 60,
}
