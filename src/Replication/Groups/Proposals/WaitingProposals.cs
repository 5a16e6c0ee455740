using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>The proposals that wait for a leader or for space in the log. Urgent, small and large ones have their own
/// lists, so that they can be taken out of turn.</summary>
internal sealed class WaitingProposals
{
    private ItemList<Proposal> _small;
    private ItemList<Proposal> _large;
    private ItemList<Proposal> _urgent;
    private long _added;

    // Proposals mostly return in order, so the search for the next place starts here.
    private Proposal? _returned;

    public long Bytes { get; private set; }

    public int Count => _small.Count + _large.Count + _urgent.Count;

    public int UrgentCount => _urgent.Count;

    public bool IsEmpty => _small.IsEmpty && _large.IsEmpty && _urgent.IsEmpty;

    /// <summary>Gets the proposal whose turn it is.</summary>
    public Proposal? First =>
        FirstUrgent is not { } urgent || FirstOrdinary?.Place < urgent.Place ? FirstOrdinary : urgent;

    public Proposal? FirstOrdinary =>
        _large.First is not { } large || FirstSmall?.Place < large.Place ? FirstSmall : large;

    public Proposal? FirstSmall => _small.First;

    public Proposal? FirstUrgent => _urgent.First;

    public static bool IsLarge(Proposal proposal) => proposal.LentPayload.Length > WriteWindow.SmallBytes;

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

    /// <summary>Puts a proposal back in its old place, ahead of those that arrived later.</summary>
    public void Return(Proposal proposal)
    {
        ref ItemList<Proposal> list = ref ListOf(proposal);
        Proposal? previous = _returned?.IsUrgent == proposal.IsUrgent && IsLarge(_returned) == IsLarge(proposal)
            && _returned.Place < proposal.Place ? _returned : null;
        while ((previous is null ? list.First : previous.Next) is Proposal next && next.Place < proposal.Place)
        {
            previous = next;
        }

        list.InsertAfter(previous, proposal);
        Bytes += proposal.LentPayload.Length;
        _returned = proposal;
    }

    /// <summary>Removes the proposals that do not await an election and have waited for some time.</summary>
    public ItemList<Proposal> RemoveOverdue(Instant now, TimeSpan wait)
    {
        ItemList<Proposal> all = default;
        ItemList<Proposal> overdue = default;
        all.AddAll(ref _urgent);
        all.AddAll(ref _small);
        all.AddAll(ref _large);
        _returned = null;
        while (!all.IsEmpty)
        {
            Proposal proposal = all.RemoveFirst();
            if (proposal.AwaitsElection || now < proposal.ArrivedAt + wait)
            {
                ListOf(proposal).Add(proposal);
            }
            else
            {
                Bytes -= proposal.LentPayload.Length;
                overdue.Add(proposal);
            }
        }

        return overdue;
    }

    /// <summary>Removes and returns a proposal that is the first of its list.</summary>
    public Proposal Remove(Proposal first)
    {
        Bytes -= first.LentPayload.Length;
        _returned = null;
        return ListOf(first).RemoveFirst();
    }

    private ref ItemList<Proposal> ListOf(Proposal proposal) =>
        ref proposal.IsUrgent ? ref _urgent : ref IsLarge(proposal) ? ref _large : ref _small;
}
