using System.Globalization;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Reads positions in the write-ahead logs of a primary and its standby. Thread-safe.</summary>
internal sealed class WalPositions
{
    /// <summary>The columns and tables that follow two others in a query, for <see cref="Read"/>.</summary>
    /// <remarks>Only the WAL receiver knows a standby's timeline at once. The control file lags by a checkpoint. What
    /// was both received on a timeline and replayed belongs to that timeline's history.</remarks>
    public const string Columns = $"""
        system_identifier, {ServerStart},
        CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END,
        (pg_last_wal_replay_lsn() - '0/0')::int8, received_tli, (flushed_lsn - '0/0')::int8
        FROM pg_control_system() LEFT JOIN pg_stat_wal_receiver ON true
        """;

    // It tells servers apart, and the runs of one server.
    private const string ServerStart = "extract(epoch FROM pg_postmaster_start_time())::text";

    // With synchronous_commit off, an acknowledged commit has only been inserted, not written.
    private const string SampleQuery = $"""
        SELECT system_identifier, left(pg_walfile_name(pg_current_wal_lsn()), 8), pg_current_snapshot()::text,
            (pg_current_wal_insert_lsn() - '0/0')::int8, wal_block_size, bytes_per_wal_segment, {ServerStart}
        FROM pg_control_system(), pg_control_init() WHERE NOT pg_is_in_recovery()
        """;

    private const int PageHeaderBytes = 24, SegmentHeaderBytes = 40;

    private volatile Seen? _lastSample, _lastReplay;

    /// <summary>Returns a position that covers every acknowledged commit; null if the server is a standby.</summary>
    public async Task<LogPosition?> SampleAsync(NpgsqlConnection primary, CancellationTokenSource abort)
    {
        using NpgsqlCommand command = new(SampleQuery, primary);
        NpgsqlDataReader row = await command.ExecuteReaderAsync(abort.Token).ConfigureAwait(false);
        await using var closeRow = row.ConfigureAwait(false);
        if (!await row.ReadAsync(abort.Token).ConfigureAwait(false))
        {
            return null;
        }

        // The insert position skips the header of an empty page. An idle standby stops before it.
        long next = row.GetInt64(3);
        long end = next - (next % row.GetInt32(5) == SegmentHeaderBytes ? SegmentHeaderBytes
            : next % row.GetInt32(4) == PageHeaderBytes ? PageHeaderBytes
            : 0);
        Seen sample = new(
            row.GetString(6), new(History(row.GetInt64(0), row.GetString(1)), (ulong)end), row.GetString(2));

        // An equal snapshot means that nothing has committed. The records since then, of open transactions or of
        // pruning, may not be sent for 15 s.
        if (_lastSample is { } last && (last.Server, last.Snapshot) == (sample.Server, sample.Snapshot))
        {
            return last.Position;
        }

        _lastSample = sample;
        return sample.Position;
    }

    /// <summary>Returns the server's history if it is a primary, and its position if that is known.</summary>
    public (string? PrimaryHistory, LogPosition? Replayed) Read(NpgsqlDataReader row)
    {
        (long system, string server) = (row.GetInt64(2), row.GetString(3));
        if (!row.IsDBNull(4))
        {
            // A copy of the primary's files has the same history, so only the sampled server itself is current.
            return (History(system, row.GetString(4)),
                _lastSample is { } sample && sample.Server == server ? sample.Position : null);
        }

        ulong replayed = row.IsDBNull(5) ? 0 : (ulong)row.GetInt64(5);
        Seen? seen = _lastReplay;
        if (!row.IsDBNull(6) && !row.IsDBNull(7))
        {
            string timeline = row.GetInt32(6).ToString("X8", CultureInfo.InvariantCulture);
            ulong received = (ulong)row.GetInt64(7);
            _lastReplay = seen = new(server, new(History(system, timeline), Math.Min(replayed, received)));
        }

        // Without a receiver, the same server still has what it was last seen with.
        return (null, seen?.Server == server
            ? seen.Position with { Offset = Math.Min(seen.Position.Offset, replayed) }
            : null);
    }

    private static string History(long system, string timeline) =>
        string.Create(CultureInfo.InvariantCulture, $"system {system}, timeline {timeline}");

    private sealed record Seen(string Server, LogPosition Position, string Snapshot = "");
}
