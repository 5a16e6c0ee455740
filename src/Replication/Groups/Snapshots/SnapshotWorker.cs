using Replication.Groups.Scheduling;


namespace Replication.Groups.Snapshots;

/// <summary>Has the disk work of a group's snapshots done in the background, one after the other, in order.</summary>
internal sealed class SnapshotWorker(ISnapshotOwner owner, TurnContext turn)
{
    /// <summary>Has something done.</summary>
    /// <param name="name">What it is, for messages.</param>
    /// <param name="work">The disk work. An error of the disk stops the node.</param>
    /// <param name="completed">Called on the executor when it is done.</param>
    public void Post(string name, Action work, Action completed) =>
        (owner.Queue ?? turn.Background).Post(new Item(turn.Home, owner, name, work, completed));

    /// <summary>Has a snapshot file read to its end, in steps that let other work pass.</summary>
    /// <param name="check">The file.</param>
    /// <param name="stepBytes">How long a step is.</param>
    /// <param name="completed">Called on the executor when it is done.</param>
    public void Check(SnapshotFileCheck check, long stepBytes, Action<SnapshotFileCheck> completed) => Post(
        "Checking a snapshot",
        () => check.Advance(stepBytes),
        () =>
        {
            if (check.IsDone)
            {
                completed(check);
            }
            else
            {
                Check(check, stepBytes, completed);
            }
        });

    private sealed class Item(IInbox home, ISnapshotOwner owner, string name, Action work, Action completed)
        : BackgroundItem(home)
    {
        protected override GroupSlot? Slot => owner.Slot;

        protected override string Name => $"{name} for group {owner.Name}";

        protected override void Work() => work();

        protected override void Completed(GroupExecutor executor)
        {
            completed();
            owner.WakeForSnapshots();
        }
    }
}
