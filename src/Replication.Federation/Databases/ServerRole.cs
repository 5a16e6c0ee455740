using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Federation.Databases;

/// <summary>Derives levels from the role that a database reports with each read. Thread-safe.</summary>
internal sealed class ServerRole(ScanSupport scans, bool configuredAsCopy)
{
    // A detected copy gets no linearizable reads, so the finding must expire for them to notice a promotion.
    private const int RecheckMilliseconds = 10_000;

    private readonly SourceCapabilities _primary = new(scans, ReadLevel.Linearizable, ReadLevel.ConsistentPrefix);
    private readonly SourceCapabilities _copy = new(scans, ReadLevel.ConsistentPrefix);
    private long _copyUntil;

    public SourceCapabilities Capabilities =>
        configuredAsCopy || Environment.TickCount64 < Volatile.Read(ref _copyUntil) ? _copy : _primary;

    /// <summary>Returns the level of a completed read, or throws if that is less than was requested.</summary>
    public ReadLevel Served(ReadConsistency requested, bool isPrimary)
    {
        Volatile.Write(ref _copyUntil, isPrimary ? 0 : Environment.TickCount64 + RecheckMilliseconds);
        SourceCapabilities actual = isPrimary && !configuredAsCopy ? _primary : _copy;
        for (ReadConsistency? next = requested; next is { } level; next = level.Fallback)
        {
            if (actual.LevelFor(level.Level) is not null)
            {
                return actual.Levels[0];
            }
        }

        throw _primary.LevelFor(requested.Level) is null
            ? new NotSupportedException($"The database has no revisions, so it cannot serve {requested.Level}.")
            : new QuorumUnavailableException(
                $"The server is a standby or replica and cannot serve {requested.Level}. "
                    + "Read at ConsistentPrefix, or connect to the primary.",
                RejectReason.NotLeader, default);
    }
}
