using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>The nodes that have recently shown that they run, although this node may refuse them.</summary>
internal sealed class PeerContacts
{
    private const int MaxNodes = 256;

    // A refused node dials about once a second.
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(10);

    // A node that obeys its notice is gone sooner.
    private static readonly TimeSpan Persistence = TimeSpan.FromSeconds(3);

    private readonly SortedDictionary<(NodeId Node, bool IsOtherIncarnation), Entry> _entries = [];

    /// <param name="contact">The sign of life.</param>
    /// <param name="now">The agent's clock.</param>
    /// <param name="declaresUsLost">Whether that node's cluster has given this node up.</param>
    public void Add(PeerContact contact, TimeSpan now, bool declaresUsLost = false)
    {
        (NodeId, bool) key = (contact.Node, contact.IsOtherIncarnation);
        if (_entries.TryGetValue(key, out Entry? old))
        {
            PeerContact known = contact.Address.Length > 0 ? contact : old.Contact;
            _entries[key] = new(known, now, old.DeclaresUsLost || declaresUsLost, old.RivalSince);
        }
        else if (_entries.Count < MaxNodes)
        {
            _entries[key] = new(contact, now, declaresUsLost);
        }
    }

    /// <summary>Forgets old contacts, and notes which nodes are rivals now.</summary>
    /// <param name="now">The agent's clock.</param>
    /// <param name="givenUp">The nodes that finished recoveries have given up.</param>
    public void Update(TimeSpan now, IReadOnlySet<NodeId> givenUp)
    {
        foreach (((NodeId, bool) key, Entry entry) in _entries.ToArray())
        {
            if (now - entry.Last > Lifetime)
            {
                _entries.Remove(key);
            }
            else
            {
                // A contact from before a node was given up does not show that it still runs.
                bool isRival =
                    entry.DeclaresUsLost || entry.Contact.IsOtherIncarnation || givenUp.Contains(entry.Contact.Node);
                _entries[key] = entry with { RivalSince = isRival ? entry.RivalSince ?? now : null };
            }
        }
    }

    /// <summary>Tells whether a node of this incarnation has shown itself after a time.</summary>
    public bool HasRunSince(NodeId node, TimeSpan time) => _entries.GetValueOrDefault((node, false))?.Last > time;

    /// <summary>Lists the nodes that keep running with another history under this cluster's id.</summary>
    public IEnumerable<PeerContact> ListRivals() =>
        _entries.Values.Where(entry => entry.Last - entry.RivalSince >= Persistence).Select(entry => entry.Contact);

    private sealed record Entry(PeerContact Contact, TimeSpan Last, bool DeclaresUsLost, TimeSpan? RivalSince = null);
}

/// <summary>What a node's recent contacts mean. Immutable.</summary>
/// <param name="Returned">The nodes that an unfinished recovery names as lost, but that run.</param>
/// <param name="Rivals">The nodes that run with another history under this cluster's id.</param>
internal sealed record ContactReport(IReadOnlyList<NodeId> Returned, IReadOnlyList<PeerContact> Rivals)
{
    public static ContactReport None { get; } = new([], []);
}
