using Replication.Groups.Scheduling;
using Replication.StateMachines;

namespace Replication.Groups.Applying;

/// <summary>A checkpoint or snapshot installation that runs in the background.</summary>
/// <param name="group">The group.</param>
/// <param name="worker">Makes the calls into the group's state machine.</param>
/// <param name="isCheckpoint">Whether it is a checkpoint rather than an installation.</param>
/// <param name="work">The work, as the state machine captured it.</param>
/// <param name="completed">Runs on the executor once the work is durable and the state machine knows it.</param>
internal sealed class MachineDiskWork(
    GroupContext group, MachineWorker worker, bool isCheckpoint, IBackgroundWork work, Action completed)
    : BackgroundItem(group.Turn.Home)
{
    public bool IsCheckpoint => isCheckpoint;

    protected override GroupSlot? Slot => group.Slot;

    protected override string Name => isCheckpoint
        ? $"The checkpoint of group {group.Name}"
        : $"The installation of a snapshot in group {group.Name}";

    /// <summary>Queues the work once the state machine has finished capturing it.</summary>
    public void Start() => worker.Then(() => group.Slot.Background.Post(this));

    protected override void Work() => work.Run();

    protected override void Completed(GroupExecutor executor)
    {
        if (!isCheckpoint)
        {
            // The machine reads from its new state, of which nothing is cached.
            worker.LeaveExecutor();
        }

        work.Completed();
        worker.Then(completed);
    }
}
