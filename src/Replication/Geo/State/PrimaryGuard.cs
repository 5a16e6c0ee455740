using Replication.Errors;
using Replication.Groups;
using Replication.Kv;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Geo.State;

/// <summary>Decides whether this node may act as the primary now. Thread-safe.</summary>
/// <remarks>The state machine refuses writes by role too, which orders them exactly with a change of role.</remarks>
/// <param name="engine">Has the group's head.</param>
/// <param name="needsPrimary">Tells whether a command changes data on behalf of a client.</param>
internal sealed class PrimaryGuard(IRevisionEngine engine, Func<ReadOnlyMemory<byte>, bool> needsPrimary) : IWriteGuard
{
    private volatile Grant? _grant;

    /// <summary>Gets or sets whether the group was created as a restored copy. It is set before the group runs, and
    /// equal on all replicas.</summary>
    public bool IsRestoredCopy { get; set; }

    public bool IsRestoring => IsRestoredCopy && State.IsRestoring;

    private GeoState State =>
        (engine.PublishedMetadata as GroupHead)?.Geo ?? (IsRestoredCopy ? GeoState.Restoring : GeoState.None);

    public static string ExplainRestoring(string group) =>
        $"'{PartitionName.StoreOf(group)}' is being restored from a backup, and serves nothing until that is complete. "
        + "If 'replication backup restore-store' was interrupted, repeat it.";

    /// <summary>Gets the state of a head that is created by an entry. A copy that a recovery has emptied serves.
    /// </summary>
    public GeoState FirstStateAt(LogId id) =>
        IsRestoredCopy && !RecoveryTerms.FollowsReplacement(id) ? GeoState.Restoring : GeoState.None;

    /// <summary>Refuses a read of an unfinished copy, which would look empty.</summary>
    public void RequireRestored(string group)
    {
        if (IsRestoring)
        {
            throw new KeyValueStoreException(StoreError.NotReplicated, ExplainRestoring(group));
        }
    }

    /// <summary>Notes that a link's arbiter will let nobody take over before a moment.</summary>
    public void Leased(long link, Instant until) => _grant = new Grant(link, until);

    public bool HasLease(GeoState state, Instant now) =>
        state.ArbitratedLink is not { } link || state.IsLeaseWaived
        || (_grant is { } grant && grant.Link == link.Id && now < grant.Until);

    public bool IsActive(GeoState state, Instant now) => state.Role == GeoRole.Primary && HasLease(state, now);

    public bool MayAppend(ReadOnlyMemory<byte> payload, Instant now) => IsActive(State, now) || !NeedsPrimary(payload);

    public bool MayAcknowledge(ReadOnlyMemory<byte> payload, Instant now) =>
        HasLease(State, now) || !NeedsPrimary(payload);

    public HybridTimestamp FloorOf(ReadOnlyMemory<byte> payload) =>
        payload.Span.StartsWith(CommandEnvelope.Plain) && LinkCommand.IsOne(payload.Span[2..])
            ? LinkCommand.AfterOf(payload.Span[2..])
            : default;

    public NotPrimaryException Refusal(string group) => State is { Source: { } source } state
        ? new(
            $"'{group}' is not the primary in this cluster (role {state.Role}, link '{source.Name}'). Send writes and "
            + $"linearizable reads to {source.Peer}, or read here at a weaker level.", source.Peer.Endpoints)
        : IsRestoring ? new(ExplainRestoring(group), [])
        : new($"'{group}' cannot act as the primary in this cluster now: its role is changing, or it has no lease "
            + "from its arbiter. Check the status of its links.", []);

    private bool NeedsPrimary(ReadOnlyMemory<byte> payload) =>
        CommandEnvelope.TryReadKnown(payload, out CommandEnvelope envelope, out ReadOnlyMemory<byte> command)
        && envelope.Kind <= CommandKind.SessionCommand && needsPrimary(command);

    private sealed record Grant(long Link, Instant Until);
}
