using Replication.Hosting;
using Replication.Raft;

namespace Replication.Groups;

/// <summary>The status of a group as other threads may read it at any time: the owner writes a version number around
/// each change.</summary>
/// <remarks>A reader that sees the number change, or sees it odd, reads again. Writing allocates nothing and waits
/// for nobody.</remarks>
internal sealed class StatusBoard
{
    private PeerStatus[] _peers = [];
    private long _version;
    private long _term;
    private Fields _fields;

    public required string Name { get; set; }

    public required CopyRule CommitRule { get; init; }

    public long CurrentTerm => Volatile.Read(ref _term);

    /// <summary>Writes a status; called by the owner only.</summary>
    /// <param name="fields">What changed.</param>
    /// <param name="peers">What the leader knows of its peers.</param>
    public void Write(in Fields fields, IReadOnlyList<PeerStatus> peers)
    {
        Interlocked.Increment(ref _version);
        Volatile.Write(ref _term, fields.Raft.CurrentTerm.Value);
        _fields = fields;
        _fields.PeerCount = peers.Count;
        if (_peers.Length < peers.Count)
        {
            _peers = new PeerStatus[peers.Count];
        }

        for (int i = 0; i < _fields.PeerCount; i++)
        {
            _peers[i] = peers[i];
        }

        Interlocked.Increment(ref _version);
    }

    /// <summary>Reads the status; callable from any thread.</summary>
    /// <param name="damage">Why the replica does not serve, if so.</param>
    /// <returns>A copy.</returns>
    public GroupStatus Read(string? damage)
    {
        while (true)
        {
            long version = Volatile.Read(ref _version);
            Fields fields = _fields;
            PeerStatus[] peers = [.. _peers];
            Interlocked.MemoryBarrier();
            if ((version & 1) == 0 && version == Volatile.Read(ref _version))
            {
                return new GroupStatus
                {
                    Name = Name,
                    CommitRule = CommitRule,
                    Raft = fields.Raft,
                    Peers = new ArraySegment<PeerStatus>(peers, 0, fields.PeerCount),
                    AppliedId = fields.AppliedId,
                    AppliedTimestamp = fields.AppliedTimestamp,
                    CheckpointId = fields.CheckpointId,
                    LogBytes = fields.LogBytes,
                    LogQuotaBytes = fields.LogQuotaBytes,
                    Damage = damage,
                    IsPlaced = fields.IsPlaced,
                    DataBytes = fields.DataBytes,
                    IsInTransit = fields.IsInTransit,
                };
            }
        }
    }

    /// <summary>What a status holds besides the peers.</summary>
    internal struct Fields
    {
        public RaftStatus Raft;
        public LogId AppliedId;
        public HybridTimestamp AppliedTimestamp;
        public LogId CheckpointId;
        public long LogBytes;
        public long LogQuotaBytes;
        public int PeerCount;
        public bool IsInTransit;
        public bool IsPlaced;
        public long DataBytes;
    }
}
