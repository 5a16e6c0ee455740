using Replication.Groups.Scheduling;

namespace Replication.Groups.Proposals;

/// <summary>The proposals that wait for a leader or for space in the log. Urgent ones have their own list, so that they
/// can be taken out of turn.</summary>
internal sealed class WaitingProposals
{
    private ItemList<Proposal> _ordinary;
    private ItemList<Proposal> _urgent;
    private long _added;

    public long Bytes { get; private set; }

    public int Count => _ordinary.Count + _urgent.Count;

    public int UrgentCount => _urgent.Count;

    public bool IsEmpty => _ordinary.IsEmpty && _urgent.IsEmpty;

    /// <summary>Gets the proposal whose turn it is.</summary>
    public Proposal? First =>
        FirstUrgent is not { } urgent || FirstOrdinary?.Place < urgent.Place ? FirstOrdinary : urgent;

    public Proposal? FirstOrdinary => _ordinary.First;

    public Proposal? FirstUrgent => _urgent.First;

    public void Add(Proposal proposal)
    {
        Bytes += proposal.LentPayload.Length;
        proposal.Place = ++_added;
        ref ItemList<Proposal> list = ref ListOf(proposal);
        ItemList<Proposal> later = default;
        if (proposal.GoesFirst)
        {
            proposal.Place = 0;
            later.AddAll(ref list);
        }

        list.Add(proposal);
        list.AddAll(ref later);
    }

    /// <summary>Removes and returns a proposal that is the first of its list.</summary>
    public Proposal Remove(Proposal first)
    {
        Bytes -= first.LentPayload.Length;
        return ListOf(first).RemoveFirst();
    }

    private ref ItemList<Proposal> ListOf(Proposal proposal) => ref proposal.IsUrgent ? ref _urgent : ref _ordinary;
}
