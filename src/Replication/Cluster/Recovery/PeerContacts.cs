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
            _entries[key] = new(known, old.First, now, old.DeclaresUsLost || declaresUsLost);
        }
        else if (_entries.Count < MaxNodes)
        {
            _entries[key] = new(contact, now, now, declaresUsLost);
        }
    }

    public void Expire(TimeSpan now)
    {
        foreach (Entry entry in _entries.Values.Where(each => now - each.Last > Lifetime).ToArray())
        {
            _entries.Remove((entry.Contact.Node, entry.Contact.IsOtherIncarnation));
        }
    }

    /// <summary>Tells whether a node of this incarnation has shown itself after a time.</summary>
    public bool HasRunSince(NodeId node, TimeSpan time) => _entries.GetValueOrDefault((node, false))?.Last > time;

    /// <summary>Lists the nodes that keep running with another history under this cluster's id.</summary>
    /// <param name="givenUp">The nodes that finished recoveries have given up.</param>
    public IEnumerable<PeerContact> ListRivals(IReadOnlySet<NodeId> givenUp) =>
        from entry in _entries.Values
        where entry.Last - entry.First >= Persistence
            && (entry.DeclaresUsLost || entry.Contact.IsOtherIncarnation || givenUp.Contains(entry.Contact.Node))
        select entry.Contact;

    private sealed record Entry(PeerContact Contact, TimeSpan First, TimeSpan Last, bool DeclaresUsLost);
}

/// <summary>What a node's recent contacts mean. Immutable.</summary>
/// <param name="Returned">The nodes that an unfinished recovery names as lost, but that run.</param>
/// <param name="Rivals">The nodes that run with another history under this cluster's id.</param>
internal sealed record ContactReport(IReadOnlyList<NodeId> Returned, IReadOnlyList<PeerContact> Rivals)
{
    public static ContactReport None { get; } = new([], []);
}
