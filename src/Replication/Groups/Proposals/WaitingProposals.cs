using Replication.Groups.Scheduling;

namespace Replication.Groups.Proposals;

/// <summary>The proposals that wait for a leader or for space in the log, oldest first.</summary>
internal sealed class WaitingProposals
{
    private ItemList<Proposal> _items;

    public long Bytes { get; private set; }

    public int Count => _items.Count;

    public bool IsEmpty => _items.IsEmpty;

    public Proposal? First => _items.First;

    public void Add(Proposal proposal)
    {
        Bytes += proposal.LentPayload.Length;
        ItemList<Proposal> later = default;
        if (proposal.GoesFirst)
        {
            later.AddAll(ref _items);
        }

        _items.Add(proposal);
        _items.AddAll(ref later);
    }

    public Proposal RemoveFirst()
    {
        Proposal first = _items.RemoveFirst();
        Bytes -= first.LentPayload.Length;
        return first;
    }
}
