using Replication.Log.Consuming;
using Replication.Simulation.Links;
using Replication.Testing.Checkers;
using Replication.Testing.Checkers.Streams;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Streams;

/// <summary>An instance of a named consumer. It follows a <see cref="ConsumerState"/>, and crashes or pauses between
/// its steps.</summary>
internal sealed class SimulatedConsumer(GeoWorld world, OperationRecorder history, string name, int instance)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);
    private readonly LogConnection _connection = new(world);
    private readonly HistoryValue _key = HistoryValue.FromText(name);

    private TimeSpan Now => new(world.Timeline.Now / TimeSpan.NanosecondsPerTick);

    /// <summary>Runs until the simulation ends.</summary>
    public async Task RunAsync()
    {
        ConsumerState? previous = null;
        while (true)
        {
            await _connection.DelayAsync(world.Random.Between(100, 500)).ConfigureAwait(false);
            TimeSpan requestedAt = Now;
            StateMachineRecord record = history.Begin("claim", _key, instance);
            (bool isOk, LogConsumerClaim? claim) = await _connection
                .CallAsync(log => log.ClaimConsumerAsync(name, $"instance-{instance}", Timeout)).ConfigureAwait(false);
            if (isOk)
            {
                history.End(record, StreamValues.Claim(claim));
            }

            // Stands for a commit that was delayed until now.
            if (previous is not null && _connection.DrawFault(claim is null ? 0.1 : 0.5))
            {
                await CommitAsync(previous, release: false).ConfigureAwait(false);
            }

            if (claim is not null)
            {
                previous = new(claim, Timeout, requestedAt);
                await ConsumeAsync(previous).ConfigureAwait(false);
            }
        }
    }

    private async Task ConsumeAsync(ConsumerState state)
    {
        while (state.TimeLeft(Now) > TimeSpan.Zero && !_connection.DrawFault(0.02))
        {
            bool isStopping = !await DeliverAsync(state).ConfigureAwait(false);
            await _connection.DelayAsync(world.Random.Between(20, _connection.DrawFault(0.04) ? 3_000 : 200))
                .ConfigureAwait(false);
            if (isStopping || state.IsCommitDue(Now))
            {
                await CommitAsync(state, release: isStopping).ConfigureAwait(false);
            }

            if (isStopping)
            {
                return;
            }
        }
    }

    // Returns false if the instance must give up its claim.
    private async Task<bool> DeliverAsync(ConsumerState state)
    {
        LogCursor after = state.Handled;
        (bool isOk, List<LogRecord>? records) =
            await _connection.CallAsync(log => ReadUnlessTrimmedAsync(log, after)).ConfigureAwait(false);
        if (isOk && records is null)
        {
            return false;
        }

        foreach (LogRecord record in records ?? [])
        {
            // The fault is a handler that throws.
            if (!state.MayDeliver(record.Position, Now) || _connection.DrawFault(0.005))
            {
                return false;
            }

            history.End(history.Begin("deliver", _key, instance), StreamValues.Record(record));
            state.OnHandled(record.Cursor);
        }

        return true;
    }

    private static async ValueTask<List<LogRecord>?> ReadUnlessTrimmedAsync(ReplicatedLog log, LogCursor after)
    {
        try
        {
            return await log.ReadAfterAsync(after, ReadConsistency.ConsistentPrefix).Take(50).ToListAsync()
                .ConfigureAwait(false);
        }
        catch (Replication.LogTrimmedException)
        {
            return null;
        }
    }

    private async Task CommitAsync(ConsumerState state, bool release)
    {
        LogCursor cursor = state.BeginCommit(Now);
        StateMachineRecord record =
            history.Begin("commit", _key, StreamValues.Claim(state.Claim with { Cursor = cursor }));
        if (await _connection.CallAsync(log => log.CommitConsumerAsync(state.Claim, cursor, release))
            .ConfigureAwait(false) is (true, bool isAccepted))
        {
            history.End(record, HistoryValue.FromBoolean(isAccepted));
            state.OnCommitted(isAccepted);
            if (!isAccepted)
            {
                world.East.Cluster.Probes.Reached(Probe.ConsumerCommitRefused);
            }
        }
    }
}
