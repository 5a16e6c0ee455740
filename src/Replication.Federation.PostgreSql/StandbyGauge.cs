using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Compares a source's server with the primary that the source names. Thread-safe.</summary>
internal sealed class StandbyGauge : IAsyncDisposable
{
    private readonly SharedPool.Member _primary;
    private readonly WalPositions _positions = new();

    public StandbyGauge(SharedPool.Member primary, Func<CancellationToken, Task<TimeSpan?>> measureCopy)
    {
        _primary = primary;
        Monitor = new(SampleAsync, measureCopy);
    }

    public LagMonitor Monitor { get; }

    /// <summary>Adds what a row of <see cref="WalPositions.Columns"/> shows to the state of a read.</summary>
    public ServerState Measure(ServerState state, NpgsqlDataReader row, TimeSpan begun, TableShape shape)
    {
        (string? history, LogPosition? replayed) = _positions.Read(row);

        // A standby that was promoted beside a running primary misses that primary's writes.
        bool hasRival = Monitor.PrimaryHistory is { } named && named != history;
        return state with
        {
            IsPrimary = state.IsPrimary && !hasRival,
            Staleness = shape.IsDerived ? null : Monitor.StalenessOf(begun, replayed),
        };
    }

    /// <summary>Says why the staleness of the source's server cannot be measured; null if it can.</summary>
    public async Task<string?> FindProblemAsync(NpgsqlConnection server, TableShape shape, CancellationToken token)
    {
        using NpgsqlCommand command = new(
            $"SELECT pg_has_role('pg_read_all_stats', 'USAGE'), pg_is_in_recovery(), {WalPositions.Columns}", server);
        NpgsqlDataReader row = await command.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRow = row.ConfigureAwait(false);
        await row.ReadAsync(token).ConfigureAwait(false);
        (string? history, LogPosition? replayed) = _positions.Read(row);
        history ??= replayed?.History;
        await Monitor.StartAsync(token).ConfigureAwait(false);
        return shape.IsDerived ? "its rows come from a materialized view, a subscription or a foreign table"
            : !row.GetBoolean(0) ? "the user cannot see the WAL receiver. Grant it pg_read_all_stats"
            : history is null ? "the standby is not streaming from a primary"
            : Monitor.PrimaryHistory is { } named && named != history
                ? $"the server has {history}, but the named primary has {named}"
            : null;
    }

    public async Task<LogPosition?> SampleAsync(CancellationToken token) =>
        await _primary.RunAsync(isScan: false, _positions.SampleAsync, token).ConfigureAwait(false);

    public async ValueTask DisposeAsync()
    {
        await Monitor.DisposeAsync().ConfigureAwait(false);
        await _primary.DisposeAsync().ConfigureAwait(false);
    }
}
