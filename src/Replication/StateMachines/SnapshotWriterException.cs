namespace Replication.StateMachines;

/// <summary>A custom state machine threw while it captured or wrote a snapshot. Its state and its last checkpoint are
/// intact, so the group keeps running.</summary>
/// <param name="cause">What the machine threw.</param>
/// <param name="release">Ends the failed work.</param>
internal sealed class SnapshotWriterException(Exception cause, Action release)
    : Exception($"{cause.GetType().Name}: {cause.Message}", cause)
{
    /// <summary>Ends the failed work. The machine's owner calls it in place of
    /// <see cref="IBackgroundWork.Completed"/>.</summary>
    public void Release() => release();
}
