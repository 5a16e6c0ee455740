namespace Replication.Groups.Scheduling;

/// <summary>A group's place on its executor. The parts of a group ask for turns through it.</summary>
/// <param name="group">The group.</param>
/// <param name="background">The serial queue for the group's disk work.</param>
internal sealed class GroupSlot(ReplicaGroup group, IInbox background)
{
    private Exception? _removal;

    /// <summary>Gets or sets the executor; set when it adds the group.</summary>
    public GroupExecutor Executor { get; set; } = null!;

    /// <summary>Gets or sets the group's index in the executor's list.</summary>
    public int Position { get; set; }

    /// <summary>Gets or sets whether the group is queued for a turn.</summary>
    public bool IsReady { get; set; }

    /// <summary>Gets or sets whether the group is queued for a turn after the current flush.</summary>
    public bool WaitsForFlush { get; set; }

    /// <summary>Gets the serial queue for the group's disk work.</summary>
    public IInbox Background => background;

    /// <summary>Gets or sets the error that ends calls once the group is removed; null until then.
    /// Thread-safe.</summary>
    public Exception? Removal
    {
        get => Volatile.Read(ref _removal);
        set => Volatile.Write(ref _removal, value);
    }

    /// <summary>Has the executor step the group in this turn or the next.</summary>
    public void Wake() => Executor.MarkReady(group);

    /// <summary>Has the executor step the group once the log can begin another flush.</summary>
    public void WakeAfterFlush() => Executor.WaitForFlush(group);
}
