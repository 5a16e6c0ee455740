using Replication.Groups.Scheduling;
using Replication.StateMachines;

namespace Replication.Groups.Persistence;

/// <summary>The wait of a flush for the disk: travels from the log's writer to a thread that waits in its place, and
/// back.</summary>
/// <param name="flush">The flush.</param>
/// <param name="home">The writer's inbox.</param>
internal sealed class LogSync(IBackgroundWork flush, IInbox home) : InboxItem
{
    public IBackgroundWork Flush => flush;

    /// <summary>Gets why it failed; null if it did not.</summary>
    public Exception? Error { get; private set; }

    /// <summary>Gets or sets whether it has come back; for the writer alone.</summary>
    public bool IsHome { get; set; }

    /// <summary>Waits for the disk, and goes home.</summary>
    public void Run()
    {
        try
        {
            flush.Run();
        }
        catch (Exception error)
        {
            // The writer tells all who wait.
            Error = error;
        }

        home.Post(this);
    }
}
