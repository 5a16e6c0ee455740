using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups.Resources;

/// <summary>What one group holds of <see cref="PeerWindows"/>. The group's executor owns it.</summary>
/// <param name="windows">The node's windows.</param>
/// <param name="home">The executor's inbox.</param>
/// <param name="inFlight">Gets the bytes that the group has in flight with a peer.</param>
/// <param name="granted">Runs when a wait ends. It must give the group a turn.</param>
internal sealed class PeerClaims(PeerWindows windows, IInbox home, Func<NodeId, long> inFlight, Action<NodeId> granted)
{
    private readonly List<(NodeId Peer, MemoryClaim Claim)> _claims = [];

    /// <summary>Takes room for more bytes. After a refusal, try again when a wait ends or the peer responds.</summary>
    public bool TryAdd(NodeId peer, long bytes)
    {
        long used = inFlight(peer);
        if (used + bytes <= windows.FreeBytes)
        {
            return true;
        }

        // A group that is stuck on the peer must leave room for the others.
        MemoryClaim claim = Find(peer) ?? Open(peer);
        return (used == 0 || used + bytes <= claim.MaxBytes / 2) && claim.TryGrow(used + bytes);
    }

    /// <summary>Releases what is no longer in flight. Call it at the end of each turn.</summary>
    public void Account()
    {
        foreach ((NodeId peer, MemoryClaim claim) in _claims)
        {
            long used = inFlight(peer);
            claim.Set(used > windows.FreeBytes ? used : 0);
        }
    }

    public void Close() => _claims.ForEach(static each => each.Claim.Close());

    private MemoryClaim? Find(NodeId peer)
    {
        foreach ((NodeId known, MemoryClaim claim) in _claims)
        {
            if (known == peer)
            {
                return claim;
            }
        }

        return null;
    }

    private MemoryClaim Open(NodeId peer)
    {
        _claims.Add((peer, new MemoryClaim(windows.Of(peer), home, () => granted(peer))));
        return _claims[^1].Claim;
    }
}
