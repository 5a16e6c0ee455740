using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Revisions;

/// <summary>What one client remembers between its requests.</summary>
internal sealed class StoreUser(int id)
{
    private readonly List<StorePosition> _seen = [];

    public int Id => id;

    public SessionToken Token { get; private set; } = SessionToken.Empty;

    /// <summary>Gets or sets the next page of a scan; null if none is under way.</summary>
    public (RangeQuery Query, ReadConsistency Level)? NextPage { get; set; }

    /// <summary>Gets or sets the watch, with the node of its last batch; null if none is under way.</summary>
    public (long Id, ChangeQuery Query, int Node)? Watch { get; set; }

    public void Observe(StorePosition position)
    {
        if (position.Revision > 0)
        {
            Token = Token.Merge(SessionToken.At(position));
            _seen.Add(position);
        }
    }

    /// <summary>Draws a position that this client has seen, mostly a recent one; null if there is none.</summary>
    public StorePosition? DrawPosition(RandomStream random) =>
        _seen.Count == 0 ? null : _seen[^(int)random.LogBetween(1, _seen.Count)];
}
