using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Geo.Merging;
using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>The format gate of a store. Its first entry also turns revisions on.</summary>
internal sealed class RevisionGate(
    KvStateMachine machine, KeyValueStoreOptions options, StoreEnvironment environment, HistoryRetention retention)
    : FormatGate
{
    private (Term Term, Instant Until) _wait;

    public override int Format => machine.PublishedHead?.Format ?? GroupFormat.First;

    protected override bool HasFormats => machine.RevisionEngine is not null;

    protected override bool IsNew => machine.LogTime == default;

    /// <summary>Tells whether the entry that restarts the leases after a recovery is still to come.</summary>
    public bool AwaitsEpoch(Term term) => IsRecovered(term);

    protected override bool IsRecovered(Term term) =>
        (machine.PublishedHead?.Incarnation ?? 1) < environment.IncarnationIn(term);

    protected override bool NeedsSegment(Term term, bool hasWrites) =>
        machine.PublishedHead?.NeedsSegment(term, hasWrites) == true;

    protected override bool PostponesSegment(Term term, Instant now)
    {
        _wait = _wait.Term == term ? _wait : (term, now + PeerChecks.MaxWait);
        return now < _wait.Until && IsIntact(Format, now) is null;
    }

    protected override byte[] EntryFor(ReplicaGroup group, TurnContext turn, int format)
    {
        long chunkBytes = Math.Min(options.ChunkBytes, machine.RevisionEngine!.MaxRecordBytes / 4);
        long[] limits = retention.LimitsFor(group, turn, historyBytes: 0).ToNumbers();
        StoreCommandKind kind = format switch
        {
            GroupFormat.Guarded => StoreCommandKind.UpgradeToGuarded,
            GroupFormat.Segmented => StoreCommandKind.BeginSegment,
            _ => throw new ArgumentOutOfRangeException(nameof(format), format, "No entry migrates to this format."),
        };
        long incarnation = environment.IncarnationIn(group.Raft.CurrentTerm);
        long[] proof = IsIntact(format, turn.Now) == true ? [1] : [];
        return StoreCommand.Of(kind, [environment.Entropy, incarnation, chunkBytes, .. limits, .. proof]).ToPayload();
    }

    // Only a store with an active-active link has a use for the proof.
    private bool? IsIntact(int format, Instant now) =>
        machine.PublishedHead?.Geo.Mesh is { } mesh && FormatLevels.HasFeature(format, Feature.TermOrigins)
            ? machine.Guard!.Peers.IsIntact(mesh, now)
            : false;
}
