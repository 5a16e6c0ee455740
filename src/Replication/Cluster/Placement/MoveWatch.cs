using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Diagnostics;

namespace Replication.Cluster.Placement;

/// <summary>Logs the moves in progress, and cancels those that cannot complete. Runs on the coordinator.</summary>
internal sealed class MoveWatch(PlacementContext context, ReplicationMetrics? metrics)
{
    private readonly SortedDictionary<long, Watched> _moves = [];
    private readonly Dictionary<GroupId, TimeSpan> _retryAt = [];

    /// <summary>Gets when a group whose last move was stuck may try again; zero for any other group.</summary>
    public TimeSpan RetryAt(GroupId group) => _retryAt.GetValueOrDefault(group);

    public void Step(PlacementView view)
    {
        foreach (PlacedGroup old in _moves.Values.Select(each => each.Group).ToArray())
        {
            if (view.State.Find(old.Id) is var now && now?.Generation != old.Generation)
            {
                Ended(old, isCompleted: now is not null && old.Move!.IsMadeIn(now.Nodes));
            }
        }

        foreach (PlacedGroup group in view.State.Moving.Where(group => group.Move!.IsActive))
        {
            // A move that an earlier coordinator started may have been copying for any length of time.
            TimeSpan age = group.Move!.HasJoined ? context.Settings.MaxInterruption : TimeSpan.Zero;
            if (_moves.TryAdd(group.Id.Value, new Watched(group, context.Clock - age) { ProgressAt = context.Clock }))
            {
                context.Logger.MoveStarted(group.Name, group.Move!.From.Value, group.Move.To.Value, group.Move.Cause);
            }

            Watched watched = _moves[group.Id.Value];
            if (!watched.IsAbandoned && ReasonToAbandon(view, watched) is { } reason)
            {
                Abandon(watched, reason);
            }

            if (watched.IsAbandoned)
            {
                context.Submit(new CancelMove(group.Id, group.Generation));
            }
        }
    }

    /// <summary>Cancels the least urgent and youngest of some active moves, unless one is being cancelled already.
    /// </summary>
    public void Preempt(PlacementState state, Func<ReplicaMove, bool> isInTheWay)
    {
        Watched[] active =
            [.. state.Moving.Where(group => group.Move!.IsActive).Select(group => _moves[group.Id.Value])];
        if (!active.Any(each => each.IsAbandoned)
            && active.Where(each => isInTheWay(each.Move))
                .MaxBy(each => (each.Move.Cause != MoveCause.DiskFull, each.Move.Cause, each.StartedAt)) is { } last)
        {
            Abandon(last, "Replacing a lost replica comes first.");
        }
    }

    // Tells why a working replica must stay where it is.
    private static string? ReasonToKeepSource(PlacementView view, PlacedGroup group, ReplicaMove move)
    {
        NodeHealth source = view.HealthOf(move.From);
        (string? from, string? to) = (source.Member?.Region, view.HealthOf(move.To).Member?.Region);
        return !source.IsReachable ? null
            : group.Nodes.Any(node => view.HealthOf(node).IsGone) ? "Another replica must be replaced first."
            : move.To.IsNone && !group.Nodes.All(node => view.HealthOf(node).IsReachable)
                ? "Another replica is unreachable, and may be the one to remove."
            : move.Cause == MoveCause.DeadNode && from is not null && from != to && CountIn(to) >= CountIn(from)
                ? $"Node {move.From} has returned, and the move would put more replicas in one region."
            : null;

        int CountIn(string? region) => group.Nodes.Count(node => view.HealthOf(node).Member?.Region == region);
    }

    private void Abandon(Watched watched, string reason)
    {
        watched.IsAbandoned = true;
        context.Logger.MoveAbandoned(watched.Group.Name, watched.Move.To.Value, reason);
    }

    private void Ended(PlacedGroup group, bool isCompleted)
    {
        _moves.Remove(group.Id.Value);
        if (isCompleted)
        {
            _retryAt.Remove(group.Id);
        }

        string outcome = isCompleted ? "completed" : "cancelled";
        context.Logger.MoveEnded(group.Name, group.Move!.To.Value, outcome);
        metrics?.Moves.Add(1, new KeyValuePair<string, object?>(MetricNames.Outcome, isCompleted ? "ok" : "canceled"));
    }

    private string? ReasonToAbandon(PlacementView view, Watched watched)
    {
        NodeHealth target = view.HealthOf(watched.Move.To);
        string? failure = watched.Move.To.IsNone ? ReasonToKeepSource(view, watched.Group, watched.Move)
            : target.Member is null ? "That node has left the cluster."
            : target.IsDiskFull ? "That node lacks disk space."
            : target.IsDead || target.Silence > Patience(context.Settings.AbandonAfter) ? "That node is unreachable."
            : ReasonToKeepSource(view, watched.Group, watched.Move);
        MoveNote? note = view.NoteOf(watched.Group);
        if (note is { Obstacle: null, Phase: MovePhase.Copying })
        {
            watched.ProgressAt = context.Clock;
        }

        if (failure is not null || context.Clock - watched.ProgressAt < Patience(context.Settings.StuckAfter))
        {
            return failure;
        }

        _retryAt[watched.Group.Id] = context.Clock + context.Settings.StuckAfter;
        return note?.Obstacle ?? "The group has no leader, or cannot commit.";

        // Cancelling discards the copy, so it pays to wait for as long as the copy has taken.
        TimeSpan Patience(TimeSpan least) => new(Math.Max(
            least.Ticks,
            Math.Min((watched.ProgressAt - watched.StartedAt).Ticks, context.Settings.MaxInterruption.Ticks)));
    }

    private sealed class Watched(PlacedGroup group, TimeSpan startedAt)
    {
        public PlacedGroup Group => group;

        public ReplicaMove Move => group.Move!;

        public TimeSpan StartedAt => startedAt;

        public TimeSpan ProgressAt { get; set; }

        public bool IsAbandoned { get; set; }
    }
}
