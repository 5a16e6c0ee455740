using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Replication.Geo;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Links;

/// <summary>The part of a store's state machine that runs an active-active link. A merged key's value always follows
/// from its <see cref="KeyState"/>, so reads and watches need nothing special.</summary>
internal sealed class MergeMachine(IRevisionEngine engine, StoreHead head, RevisionWriter writer)
{
    /// <summary>How far a peer's timestamp may be ahead of log time. Part of the format.</summary>
    public const long MaxSkewMilliseconds = 60_000;

    private readonly MergeRows _rows = new(engine);

    private MergeProgress Progress
    {
        get => MergeProgress.Of(head);
        set => head.Progress = head.Progress with { Merge = value };
    }

    /// <summary>Records a client's changes, which <see cref="MergeRefusals"/> has allowed.</summary>
    public void Record(in ApplyContext context, Mesh mesh, ReadOnlySpan<PendingChange> changes)
    {
        long timestamp = NextTimestamp(context);
        foreach (ref readonly PendingChange change in changes)
        {
            Record(mesh, change, timestamp);
        }
    }

    /// <summary>Records any number of changes, one at a time.</summary>
    public void Record(in ApplyContext context, Mesh mesh, IEnumerable<PendingChange> changes)
    {
        long timestamp = NextTimestamp(context);
        foreach (PendingChange change in changes)
        {
            Record(mesh, change, timestamp);
        }
    }

    /// <summary>Executes a link command. Returns false if it changed nothing.</summary>
    public bool Execute(in ApplyContext context, LinkCommand command) => command switch
    {
        { Step: LinkStep.SetMesh, State: { } state } when !head.IsEtcd || state.Mesh is null =>
            Configure(state.Mesh, context.Timestamp.UnixMilliseconds, clearsAlarms: command.Number != 0),
        { Step: LinkStep.Collect } => Collect(context.Timestamp.UnixMilliseconds),
        { Step: LinkStep.Merge, Batch: { } batch } => head.Geo.Mesh is { IsPaused: false } mesh
            && ShippedState.Decode(command.Payload) is { } keys && Merge(context, mesh, batch, keys),
        _ => false,
    };

    private static ConflictingWrite WriteOf(OriginState write, ReadOnlyMemory<byte> value) =>
        new(write.Cluster, new(write.Timestamp), value, !write.IsLive);

    private long NextTimestamp(in ApplyContext context) => Math.Max(context.Timestamp.Value, Progress.Clock + 1);

    private void Record(Mesh mesh, in PendingChange change, long timestamp)
    {
        if (change.HasEffect && mesh.TypeOf(change.Key.Span) is { } type)
        {
            (Guid cluster, long origin) = (mesh.Self.Address.ClusterId, Progress.TermOrigin ?? Progress.Origin);
            KeyState state = _rows.Find(change.Key.Span).State;
            state = type == MergeType.Counter && !change.IsDelete
                ? state.Add(
                    cluster, origin, timestamp,
                    unchecked(long.Parse(change.Value.Span, CultureInfo.InvariantCulture) - state.Sum))
                : state.Write(cluster, origin, timestamp, change.IsDelete);
            Progress = _rows.Put(Progress, change.Key.Span, type, state, Progress.Origin, Progress.Origin);
        }
    }

    private bool Configure(Mesh? next, long now, bool clearsAlarms)
    {
        if (next is null)
        {
            head.Progress = head.Progress with { Merge = null };
            return true;
        }

        using EngineSnapshot state = engine.CaptureApplied();
        if (head.Geo.Mesh is null && (MeshChecks.FirstUsed(state, next) is not null || MergeRows.All(state).Any()
            || MeshChecks.FirstUnique(head, next) is not null))
        {
            return false;
        }

        MergeProgress progress = head.Geo.Mesh is null ? new(0, []) : Progress;
        Progress = progress with
        {
            Peers = Array.ConvertAll(next.Peers, member => progress.Find(member.Id) is { } known
                ? known with { AlarmSkew = clearsAlarms ? 0 : known.AlarmSkew }
                : new PeerProgress(member.Id, now)),
        };
        return true;
    }

    private bool Collect(long now)
    {
        Row[] rows;
        using (EngineSnapshot state = engine.CaptureApplied())
        {
            rows = [.. TombstoneRules.Garbage(state, head, now).Take(MergeRows.MaxKeysPerEntry)];
        }

        if (head.Geo.Mesh is null)
        {
            Array.ForEach(rows, row => engine.DeleteRow(row.Key));
        }
        else if (rows is [.., var last])
        {
            Progress = rows.Aggregate(
                TombstoneRules.Collected(Progress, SystemRows.NumberOf(last)),
                (progress, row) => _rows.Delete(progress, MergeRows.UserKeyOf(row).Span));
        }

        return rows.Length > 0;
    }

    private bool Merge(in ApplyContext context, Mesh mesh, MergeBatch batch, List<ShippedState> keys)
    {
        // Joins are idempotent, but a delayed batch could hold a key whose tombstone has been collected since.
        if (Progress.Find(batch.Member) is not { AlarmSkew: 0 } peer || batch.Pull.After != peer.Cursor
            || batch.Pull.Origin != Progress.Origin || Progress.HasLeftBehind(peer, batch.Merged)
            || keys.Exists(key => mesh.TypeOf(key.Key.Span) is null))
        {
            return false;
        }

        HybridTimestamp latest = new(keys.Select(key => key.State.Last.Timestamp).DefaultIfEmpty().Max());
        if (latest.UnixMilliseconds - context.Timestamp.UnixMilliseconds is > MaxSkewMilliseconds and long skew)
        {
            Progress = Progress.With(peer with { AlarmSkew = skew });
            return true;
        }

        List<PendingChange> changes = [];
        (long through, long bytes) = (batch.Through, 0);
        foreach (ShippedState key in keys)
        {
            // Small changes can replace large values, which the history copies. The next pull gets the rest.
            Row? before = engine.Find(KeySpace.User, key.Key.Span);
            int size = ChangeRecord.SizeOf(key.Key.Length, key.Value.Length, before);
            if (bytes > 0 && bytes + size > head.Limits.EntryBytes / 2)
            {
                through = key.Sequence - 1;
                break;
            }

            bytes += size;
            if (Join(mesh.TypeOf(key.Key.Span)!.Value, key, before, batch) is { } change)
            {
                changes.Add(change);
            }
        }

        writer.Commit(context, CollectionsMarshal.AsSpan(changes), isMerged: true);
        Progress = Progress.With(peer.Advance(batch, through));
        return true;
    }

    // Returns the change that readers see; null if there is none.
    private PendingChange? Join(MergeType type, ShippedState key, Row? before, MergeBatch batch)
    {
        (KeyState own, long sequence) = _rows.Find(key.Key.Span);
        KeyState joined = own.Join(key.State);
        if (joined.IsSameAs(own))
        {
            return null;
        }

        // A sender that has merged this tombstone and no longer knows it has collected it.
        bool wins = key.State.Last.IsLaterThan(own.Last);
        if (type == MergeType.Register && sequence > 0 && own.ConflictsWith(key.State)
            && !(wins && before is null && sequence <= batch.Merged.In(Progress.Origin)))
        {
            ConflictingWrite ours = WriteOf(own.Last, before is null ? default : engine.BorrowValue(before.Value));
            ConflictingWrite theirs = WriteOf(key.State.Last, key.Value);
            if (ours.IsDelete != theirs.IsDelete || !ours.Value.Span.SequenceEqual(theirs.Value.Span))
            {
                Progress = ConflictLog.Add(engine, Progress, key.Key.Span, wins ? theirs : ours, wins ? ours : theirs);
            }
        }

        (long author, long sender) =
            joined.IsSameAs(key.State) ? (key.Author, batch.End.Origin) : (Progress.Origin, Progress.Origin);
        Progress = _rows.Put(Progress, key.Key.Span, type, joined, author, sender);
        PendingChange change = new(key.Key, before);
        return type switch
        {
            _ when !joined.Exists(type) => before is null ? null : change with { IsDelete = true },
            MergeType.Register when wins => change with { Value = key.Value },
            MergeType.Counter when before is null || joined.Sum != own.Sum =>
                change with { Value = Encoding.UTF8.GetBytes(joined.Sum.ToString(CultureInfo.InvariantCulture)) },
            MergeType.Set when before is null => change,
            _ => null,
        };
    }
}
