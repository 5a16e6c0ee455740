using Replication.Groups.Scheduling;

namespace Replication.Groups.Resources;

/// <summary>What one group holds of a <see cref="MemoryQueue"/>. The group's executor owns it.</summary>
/// <param name="queue">The shared memory.</param>
/// <param name="home">The executor's inbox.</param>
/// <param name="granted">Runs on the executor when a wait ends. It must give the group a turn, which tries again and
/// ends with <see cref="Set"/>.</param>
internal sealed class MemoryClaim(MemoryQueue queue, IInbox home, Action granted) : ExecutorItem
{
    private long _bytes;
    private long _grantedBytes;
    private bool _hasTurn;
    private bool _isClosed;

    public bool IsWaiting { get; private set; }

    public long MaxBytes => queue.MaxBytes;

    /// <summary>Grows to a total size, or begins to wait for it.</summary>
    public bool TryGrow(long bytes)
    {
        // The need may have grown during the wait, which must not send the group to the back again.
        if (_hasTurn || bytes <= _bytes)
        {
            Set(Math.Max(bytes, _bytes));
            return true;
        }

        IsWaiting = IsWaiting || !queue.TakeOrWait(this, bytes - _bytes);
        _bytes = IsWaiting ? _bytes : bytes;
        return !IsWaiting;
    }

    /// <summary>Counts what the group uses now, and gives back the rest of a grant.</summary>
    public void Set(long bytes)
    {
        _hasTurn = false;
        if (bytes != _bytes)
        {
            queue.Add(bytes - _bytes);
            _bytes = bytes;
        }
    }

    /// <summary>Releases everything, including a grant that is still to come.</summary>
    public void Close()
    {
        _isClosed = true;
        Set(0);
    }

    /// <summary>Ends the wait. The queue calls it, on any thread.</summary>
    public void Grant(long bytes)
    {
        _grantedBytes = bytes;
        home.Post(this);
    }

    public override void Deliver(GroupExecutor executor)
    {
        (IsWaiting, _hasTurn, _bytes) = (false, true, _bytes + _grantedBytes);
        if (_isClosed)
        {
            Set(0);
        }
        else
        {
            granted();
        }
    }
}
