using Replication.Errors;
using Replication.Kv;
using Replication.Log;
using Replication.Log.Producing;
using Replication.Primitives;
using Replication.Sessions;
using Replication.Testing.Checkers.Streams;
using Replication.Testing.Simulation.Links;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Testing.Simulation.Streams;

/// <summary>Makes the calls that a <see cref="ProducerState"/> asks for, and gives up on some batches.</summary>
internal sealed class SimulatedProducer(GeoWorld world, OperationRecorder history, int number)
{
    private readonly LogConnection _connection = new(world);
    private readonly ProducerState _state = new(maxIdle: TimeSpan.FromSeconds(2));
    private long _nextId = number * 1_000_000L;

    /// <summary>Appends until a batch commits that began after a moment.</summary>
    public async Task RunAsync(long end)
    {
        for (bool isDone = false; !isDone;)
        {
            await _connection.DelayAsync(1 + world.Random.Exponential(150)).ConfigureAwait(false);
            int count = (int)world.Random.LogBetween(1, 12);
            bool isGeoAcked = number == 1 && world.West.State.Version > 0;
            bool mustSurvive = isGeoAcked || world.Mode == FailoverMode.None;
            StateMachineRecord append =
                history.Begin("append", number, StreamValues.Append(_nextId, count, mustSurvive));
            LogMessage[] batch = StreamValues.Batch(_nextId, count);
            _nextId += count;
            LogAppendResult result =
                await SendAsync(batch, isGeoAcked ? WriteDurability.GeoAcked(GeoWorld.Link) : default)
                    .ConfigureAwait(false);
            if (result.Outcome != WriteOutcome.Indeterminate)
            {
                history.End(append, StreamValues.Place(result), result.Outcome == WriteOutcome.Committed);
            }

            isDone = append.InvokedAt > end && result.Outcome == WriteOutcome.Committed;
        }
    }

    private async Task<LogAppendResult> SendAsync(LogMessage[] batch, WriteDurability durability)
    {
        _state.Begin(new(world.Timeline.Now / TimeSpan.NanosecondsPerTick));
        do
        {
            if (_state.Next != ProducerStep.Append)
            {
                await PrepareAsync().ConfigureAwait(false);
            }
            else if (await AppendAsync(batch, durability).ConfigureAwait(false) is { } result)
            {
                return result;
            }

            await _connection.DelayAsync(world.Random.Between(1, 100)).ConfigureAwait(false);
        }
        while (!_connection.DrawFault(0.15));
        return _state.GiveUp();
    }

    private async Task PrepareAsync()
    {
        if (_state.Next == ProducerStep.ReadHistory)
        {
            if (await _connection.CallAsync(log => log.GetInfoAsync()).ConfigureAwait(false)
                is (true, { HistoryId: > 0 } info))
            {
                _state.OnHistory(info.HistoryId);
            }

            return;
        }

        if (_state.Next == ProducerStep.RenewSession)
        {
            (RequestId request, LogAppendCondition condition) = (_state.Request, _state.RenewalCondition);
            (bool isOk, LogAppendResult renewal) = await _connection
                .CallAsync(log => log.AppendBatchAsync([new(new byte[1])], condition, request)).ConfigureAwait(false);
            _state.OnRenewed(isOk ? renewal : new() { Outcome = WriteOutcome.Indeterminate });
            return;
        }

        // Short sessions expire during outages.
        TimeSpan timeout = TimeSpan.FromSeconds(_connection.DrawFault(0.3) ? 1 : 600);
        if (await _connection.CallAsync(log => log.OpenSessionAsync(timeout)).ConfigureAwait(false)
            is (true, { } session))
        {
            _state.OnSession(session.Id);
        }
    }

    private async Task<LogAppendResult?> AppendAsync(LogMessage[] batch, WriteDurability durability)
    {
        (RequestId request, LogAppendCondition condition) = (_state.Request, _state.Condition);
        (bool isOk, LogAppendResult response) = await _connection.CallAsync(ServeAsync).ConfigureAwait(false);
        bool wasUnresolved = _state.IsUnresolved;
        LogAppendResult? result = _state.OnAppended(isOk ? response : new() { Outcome = WriteOutcome.Indeterminate });
        if (wasUnresolved && result is { Outcome: var outcome })
        {
            world.East.Cluster.Probes.Reached(
                outcome == WriteOutcome.Committed ? Probe.ProducerRetryCommitted : Probe.ProducerSessionLost);
        }

        return result;

        async ValueTask<LogAppendResult> ServeAsync(ReplicatedLog log)
        {
            try
            {
                return await log.WithDurability(durability).AppendBatchAsync(batch, condition, request)
                    .ConfigureAwait(false);
            }
            catch (NotPrimaryException)
            {
                return new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NotPrimary };
            }
        }
    }
}
