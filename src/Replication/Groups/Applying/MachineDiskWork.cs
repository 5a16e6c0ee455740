using Replication.Groups.Scheduling;
using Replication.StateMachines;

namespace Replication.Groups.Applying;

/// <summary>A checkpoint or snapshot installation that runs in the background.</summary>
/// <param name="group">The group.</param>
/// <param name="applier">Makes the calls into the group's state machine.</param>
/// <param name="isCheckpoint">Whether it is a checkpoint, or a part of one, rather than an installation.</param>
/// <param name="work">The work, as the state machine captured it.</param>
/// <param name="completed">Runs on the executor once the work is durable and the state machine knows it.</param>
internal sealed class MachineDiskWork(
    GroupContext group, GroupApplier applier, bool isCheckpoint, IBackgroundWork work, Action completed)
    : BackgroundItem(group.Turn.Home)
{
    private StorageCorruptedException? _damage;
    private SnapshotWriterException? _failure;

    public bool IsCheckpoint => isCheckpoint;

    /// <summary>Gets what runs on the executor if the work meets a damaged table, and so is not completed.</summary>
    public Action? Abandoned { get; init; }

    /// <summary>Gets what runs on the executor, in place of the completion, if a custom machine's snapshot throws.
    /// </summary>
    public Action<SnapshotWriterException>? Failed { get; init; }

    protected override GroupSlot? Slot => group.Slot;

    protected override string Name => isCheckpoint
        ? $"The checkpoint of group {group.Name}"
        : $"The installation of a snapshot in group {group.Name}";

    /// <summary>Queues the work once the state machine has finished capturing it.</summary>
    public void Start() => applier.Worker.Then(() => group.Slot.Background.Post(this));

    protected override void Work()
    {
        try
        {
            work.Run();
        }
        catch (StorageCorruptedException error) when (error.IsInTable && applier.Repairable is not null)
        {
            _damage = error;
        }
        catch (SnapshotWriterException error) when (Failed is not null)
        {
            _failure = error;
        }
    }

    protected override void Completed(GroupExecutor executor)
    {
        if (_failure is not null)
        {
            Failed!(_failure);
            return;
        }

        if (_damage is not null)
        {
            applier.AbandonDiskWork(_damage);
            Abandoned?.Invoke();
            group.Slot.Wake();
            return;
        }

        if (!isCheckpoint)
        {
            // The machine reads from its new state, of which nothing is cached.
            applier.Worker.LeaveExecutor();
        }

        work.Completed();
        applier.Worker.Then(completed);
    }
}
