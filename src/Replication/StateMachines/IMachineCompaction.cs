namespace Replication.StateMachines;

/// <summary>The compaction of a state machine's files, as its group schedules it. Thread-safe, except for
/// <see cref="TakeOver"/> and <see cref="Refresh"/>, which are calls into the machine.</summary>
internal interface IMachineCompaction
{
    /// <summary>Gets whether <see cref="Step"/> may have work now.</summary>
    bool IsDue { get; }

    /// <summary>Gets whether work may arise without a write, when a reader ends or the free space changes.</summary>
    bool NeedsPolling { get; }

    /// <summary>Gets whether writes arrive faster than they are compacted.</summary>
    bool IsBehind { get; }

    /// <summary>Gets whether a purge waits for steps, and nothing is known to prevent them.</summary>
    bool CanPurge { get; }

    /// <summary>Gets whether the last step belonged to a purge.</summary>
    bool HasPurged { get; }

    /// <summary>Gets the size of all writes applied since the start or the last installation.</summary>
    long AppliedBytes { get; }

    /// <summary>Gets how many bytes may be applied for each step, so that a backlog still shrinks.</summary>
    long BytesPerStep { get; }

    /// <summary>Leaves all steps to the caller. Until then, each checkpoint compacts.</summary>
    void TakeOver();

    /// <summary>Does a bounded amount of disk work, and leaves the given space free for checkpoints.</summary>
    /// <remarks>A group that is busy with writes leaves a few files' worth of garbage to a later step.</remarks>
    void Step(long promisedBytes, bool isBusy, bool mayPurge = false);

    /// <summary>Continues on the newest files, so that the next step can delete those that they replace.</summary>
    void Refresh();

    /// <summary>Ends the running step early and allows no other. It does not wait.</summary>
    void Cancel();
}
