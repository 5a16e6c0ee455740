using System.Collections.Concurrent;
using Replication.Raft.Primitives;

namespace Replication.Geo.Merging;

/// <summary>What this node last learned about whether each peer has merged writes that this cluster has lost.
/// Thread-safe.</summary>
/// <remarks>It lives only in memory, so it cannot return with an older disk.</remarks>
internal sealed class PeerChecks
{
    /// <summary>How long a new leader's first write waits for the peers.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(2);

    // Longer than the pause between two pulls, and too short to stop other nodes, replace their disks and elect this
    // one with their votes.
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(3);

    // When the last pull was sent; null if it failed.
    private readonly ConcurrentDictionary<long, Instant?> _passed = [];

    public void Passed(long member, Instant sentAt) => _passed[member] = sentAt;

    public void Failed(long member) => _passed[member] = null;

    /// <summary>Tells whether no peer has a lost write. It is false if one cannot say so, and null while an answer may
    /// still come.</summary>
    public bool? IsIntact(Mesh mesh, Instant now)
    {
        bool? isIntact = true;
        foreach (MeshMember peer in mesh.Peers)
        {
            if (_passed.TryGetValue(peer.Id, out Instant? sentAt) && sentAt is null)
            {
                return false;
            }

            isIntact = now - sentAt <= MaxAge ? isIntact : null;
        }

        return isIntact;
    }
}
