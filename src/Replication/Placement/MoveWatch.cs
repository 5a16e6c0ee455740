using Replication.Diagnostics;
using Replication.Primitives;

namespace Replication.Placement;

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
                Ended(old, isCompleted: now?.Nodes.Contains(old.Move!.To) == true);
            }
        }

        foreach (PlacedGroup group in view.State.Moving.Where(group => group.Move!.IsActive))
        {
            if (_moves.TryAdd(group.Id.Value, new Watched(group) { ProgressAt = context.Clock }))
            {
                context.Logger.MoveStarted(group.Name, group.Move!.From.Value, group.Move.To.Value, group.Move.Cause);
            }

            Watched watched = _moves[group.Id.Value];
            if (!watched.IsAbandoned && ReasonToAbandon(view, watched) is { } reason)
            {
                watched.IsAbandoned = true;
                context.Logger.MoveAbandoned(group.Name, group.Move!.To.Value, reason);
            }

            if (watched.IsAbandoned)
            {
                context.Submit(new CancelMove(group.Id, group.Generation));
            }
        }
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
        NodeHealth target = view.HealthOf(watched.Group.Move!.To);
        string? failure = target.Member is null ? "That node has left the cluster."
            : target.IsDiskFull ? "That node's disk is full."
            : target.IsDead || target.Silence > context.Settings.AbandonAfter ? "That node is unreachable."
            : null;
        MoveNote? note = view.NoteOf(watched.Group);
        if (note is { Obstacle: null, Phase: MovePhase.Copying })
        {
            watched.ProgressAt = context.Clock;
        }

        if (failure is not null || context.Clock - watched.ProgressAt < context.Settings.StuckAfter)
        {
            return failure;
        }

        _retryAt[watched.Group.Id] = context.Clock + context.Settings.StuckAfter;
        return note?.Obstacle ?? "The group has no leader, or cannot commit.";
    }

    private sealed class Watched(PlacedGroup group)
    {
        public PlacedGroup Group => group;

        public TimeSpan ProgressAt { get; set; }

        public bool IsAbandoned { get; set; }
    }
}
