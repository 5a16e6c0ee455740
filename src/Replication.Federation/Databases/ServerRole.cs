namespace Replication.Federation.Databases;

/// <summary>Derives levels from the role that a database reports with each read. Thread-safe.</summary>
internal sealed class ServerRole
{
    // A detected copy gets no linearizable reads, so the finding must expire for them to notice a promotion. That can
    // take two rounds, if the first still reaches the old server.
    private const int RecheckMilliseconds = 3_000;

    private readonly SourceCapabilities _primary, _copy;
    private readonly bool _configuredAsCopy;
    private long _copyUntil;

    /// <summary>Creates the role of a source. One that is measured also serves bounded reads from a copy.</summary>
    public ServerRole(ScanSupport scans, bool configuredAsCopy, bool isMeasured = false, string? scanAdvice = null)
    {
        ReadLevel[] weak = isMeasured
            ? [ReadLevel.BoundedStaleness, ReadLevel.ConsistentPrefix]
            : [ReadLevel.ConsistentPrefix];
        _configuredAsCopy = configuredAsCopy;
        _primary = new(scans, [ReadLevel.Linearizable, .. weak]) { ScanAdvice = scanAdvice };
        _copy = new(scans, weak) { AfterPromotion = configuredAsCopy ? null : _primary, ScanAdvice = scanAdvice };
    }

    public SourceCapabilities Capabilities =>
        _configuredAsCopy || Environment.TickCount64 < Volatile.Read(ref _copyUntil) ? _copy : _primary;

    /// <summary>Returns the level of a completed read, or throws if that is less than was requested.</summary>
    /// <remarks><paramref name="staleness"/> is the proven bound of a measured copy.</remarks>
    public ReadLevel Served(ReadConsistency requested, bool isPrimary, TimeSpan? staleness = null)
    {
        Observe(isPrimary);
        SourceCapabilities actual = isPrimary && !_configuredAsCopy ? _primary : _copy;
        TimeSpan? missedBound = null;
        for (ReadConsistency? next = requested; next is { } level; next = level.Fallback)
        {
            switch (actual.LevelFor(level.Level))
            {
                case not null when actual == _primary:
                    return ReadLevel.Linearizable;
                case ReadLevel.BoundedStaleness when staleness is null || staleness > level.MaxStaleness:
                    missedBound = level.MaxStaleness;
                    break;
                case { } served:
                    return served;
            }
        }

        throw missedBound is { } bound ? TooStale(bound, staleness)
            : _primary.LevelFor(requested.Level) is null
                ? new NotSupportedException($"The database has no revisions, so it cannot serve {requested.Level}.")
            : new QuorumUnavailableException(
                $"The server is a standby or replica and cannot serve {requested.Level}. "
                    + "Read at ConsistentPrefix, or connect to the primary.",
                RejectReason.NotLeader, default);
    }

    /// <summary>Records the role that the server has just reported.</summary>
    public void Observe(bool isPrimary) =>
        Volatile.Write(ref _copyUntil, isPrimary ? 0 : Environment.TickCount64 + RecheckMilliseconds);

    private static KeyValueStoreException TooStale(TimeSpan bound, TimeSpan? staleness) => new(
        StoreError.TooStale,
        staleness is { } proven
            ? FormattableString.Invariant(
                $"The copy may be {proven.TotalSeconds:0.0##} s behind, and the bound is {bound.TotalSeconds:0.0##} s.")
            : "The copy's staleness is unknown: it is far behind, or cannot be compared with its primary.");
}
