using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Makes tentative writes, queries their outcomes, and compares those with what was committed.</summary>
internal sealed class TentativeRequests(SimulatedCluster cluster, ReferenceStore reference)
{
    private readonly List<(TentativeWrite Id, TxnOperation Put)> _writes = [];
    private readonly List<(int Write, TentativeOutcome Outcome)> _reported = [];

    public int Count => _writes.Count;

    public ClientRequest Write(TxnOperation put, byte[] guard)
    {
        KeyValueTransaction transaction = new KeyValueTransaction().If(TxnCondition.Exists(guard)).Then(put);
        return new("txn", StoreValues.Writes([put]), SendAsync) { IsWrite = true };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            _writes.Add((await store.WriteTentativeAsync(transaction).ConfigureAwait(false), put));

            // To the other checkers it is a write that may or may not happen.
            return new() { Kind = AnswerKind.Unknown };
        }
    }

    /// <summary>Queries an outcome.</summary>
    /// <param name="write">The number of the write.</param>
    /// <param name="isSettled">Whether the replicas have converged since, so that it cannot be pending.</param>
    public ClientRequest Outcome(int write, bool isSettled = false) =>
        new("outcome", _writes[write].Id.Index, async (store, _) =>
        {
            TentativeOutcome outcome = await store.GetOutcomeAsync(_writes[write].Id).ConfigureAwait(false);
            if (isSettled || outcome.State is not (TentativeState.Pending or TentativeState.Unknown))
            {
                _reported.Add((write, outcome));
            }

            return new((long)outcome.State);
        });

    public Verdict Check()
    {
        foreach ((int write, TentativeOutcome outcome) in _reported)
        {
            (TentativeWrite id, TxnOperation put) = _writes[write];
            long revision = reference.RevisionOf(put);
            TentativeState actual = revision > 0 ? TentativeState.Committed
                : reference.HasApplied(id) ? TentativeState.ConditionFailed
                : TentativeState.Lost;
            if (outcome.State != actual || (revision > 0 && outcome.Position.Revision != revision))
            {
                return Verdict.Invalid($"Tentative write {id} was reported as {outcome.State} at revision "
                    + $"{outcome.Position.Revision}, but is {actual} at revision {revision}.");
            }

            cluster.Probes.Reached(actual == TentativeState.Lost ? Probe.TentativeLost : Probe.TentativeApplied);
        }

        return Verdict.Valid($"{_reported.Count} outcomes of tentative writes were right.");
    }
}
