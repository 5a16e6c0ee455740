using Replication.Groups.Scheduling;

namespace Replication.Groups.Repair;

/// <summary>A check of a group's files, on the queue of the compactions.</summary>
internal sealed class ScrubWork(GroupContext group, Action work, Action completed) : BackgroundItem(group.Turn.Home)
{
    protected override GroupSlot? Slot => group.Slot;

    protected override string Name => $"The scrub of group {group.Name}";

    /// <summary>Queues a check, and passes its result to the executor.</summary>
    public static void Start<T>(GroupContext group, Func<T> check, Action<T> completed)
        where T : struct
    {
        T result = default;
        group.Turn.Compactions.Post(new ScrubWork(group, () => result = check(), () => completed(result)));
    }

    protected override void Work() => work();

    protected override void Completed(GroupExecutor executor)
    {
        completed();
        group.Slot.Wake();
    }
}
