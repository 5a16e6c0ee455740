using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;

namespace Replication.Simulation.Revisions;

/// <summary>Draws requests on leases, which all clients share.</summary>
internal sealed class LeaseRequests(SimulationConfig config)
{
    private readonly List<long> _granted = [];
    private readonly List<long> _live = [];

    public IReadOnlyList<long> Granted => _granted;

    /// <summary>Draws a lease that no client has seen end; 0 if there is none.</summary>
    public long Draw(RandomStream random) => _live.Count == 0 ? 0 : _live[^(int)random.LogBetween(1, _live.Count)];

    public bool IsLimit(StoreError error) => error == StoreError.TooManyLeases && config.MaxLeases < int.MaxValue;

    public ClientRequest Grant(TimeSpan ttl)
    {
        return new("grant", StoreValues.Duration(ttl), SendAsync) { IsWrite = true, Allows = IsLimit };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            long id = (await store.GrantLeaseAsync(ttl).ConfigureAwait(false)).Id;
            return new(id, () =>
            {
                _granted.Add(id);
                _live.Add(id);
            });
        }
    }

    public ClientRequest KeepAlive(long id) => On(
        "keep-alive", id, isWrite: true, async store => await store.KeepAliveAsync(id).ConfigureAwait(false) != null);

    public ClientRequest Revoke(long id) => On("revoke", id, isWrite: true, store => store.RevokeLeaseAsync(id));

    public ClientRequest Get(long id) => On(
        "lease", id, isWrite: false, async store => await store.GetLeaseAsync(id).ConfigureAwait(false) != null);

    private ClientRequest On(string name, long id, bool isWrite, Func<KeyValueStore, ValueTask<bool>> send)
    {
        return new(name, default, SendAsync) { Key = id, IsWrite = isWrite };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            bool existed = await send(store).ConfigureAwait(false);
            return new(HistoryValue.FromBoolean(existed), existed ? null : () => _live.Remove(id));
        }
    }
}
