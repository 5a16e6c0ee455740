using Replication.Hosting;

namespace Replication.Groups.Scheduling;

/// <summary>Work for the background worker, whose end is an item of the executor that asked for it.</summary>
internal abstract class BackgroundItem(IInbox home) : ExecutorItem
{
    private Exception? _error;

    /// <summary>Does the work and posts the item home; on the background worker.</summary>
    public void Run()
    {
        try
        {
            Work();
        }
        catch (Exception error)
        {
            // The top of the work: the executor that asked for it fails when the item comes home.
            _error = error;
        }

        home.Post(this);
    }

    public override void Deliver(GroupExecutor executor)
    {
        if (_error is not null)
        {
            throw new Replication.StorageFailedException($"{Name} failed: {_error.Message}", _error);
        }

        if (Slot?.Removal is null)
        {
            Completed(executor);
        }
    }

    /// <summary>Gets the slot of the item's group, if it has one. The item's completion is dropped once that group is
    /// removed.</summary>
    protected virtual GroupSlot? Slot => null;

    /// <summary>Gets what it is, for messages.</summary>
    protected abstract string Name { get; }

    protected abstract void Work();

    protected abstract void Completed(GroupExecutor executor);
}

/// <summary>Measures the free bytes of the disk.</summary>
internal sealed class FreeSpaceItem(IInbox home, IFileSystem files) : BackgroundItem(home)
{
    private long _freeBytes;
    private long _totalBytes;

    protected override string Name => "Measuring the free space of the disk";

    protected override void Work() => (_freeBytes, _totalBytes) = (files.GetFreeBytes(), files.GetTotalBytes());

    protected override void Completed(GroupExecutor executor) => executor.FreeSpaceIs(_freeBytes, _totalBytes);
}
