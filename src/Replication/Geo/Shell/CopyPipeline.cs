using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Commits a chain of link commands, several at a time. Each requires the stamp of the one before, so after
/// any failure the rest has no effect.</summary>
internal sealed class CopyPipeline(LinkedReplica replica, GroupHead start)
{
    private const int MaxCommands = 64;
    private const int MaxBatches = 8;

    private readonly Queue<(Task<ProposalCompletion> Task, int Bytes)> _inFlight = new();
    private long _bytes;

    /// <summary>Gets the progress after the commands sent so far.</summary>
    public CopyProgress Progress { get; private set; } = start.Progress;

    public LinkCommand Command(LinkStep step) => new(step, start.Geo.Version);

    /// <summary>Sends a command, in parts if its payload is large.</summary>
    public async ValueTask SendAsync(LinkCommand command, CopyProgress? progress = null)
    {
        for (int size = 2 * replica.BatchBytes; command.Payload.Length > size;)
        {
            await SendAsync(Command(LinkStep.Part) with { Number = command.Parts, Payload = command.Payload[..size] })
                .ConfigureAwait(false);
            command = command with { Parts = command.Parts + 1, Payload = command.Payload[size..] };
        }

        long stamp = Progress.Stamp;
        Progress = (progress ?? Progress) with { Stamp = replica.NextRandom() };
        command = command with { Stamp = stamp, Progress = Progress };
        _inFlight.Enqueue((replica.ProposeAsync(command).AsTask(), command.Payload.Length));
        _bytes += command.Payload.Length;
        await DrainAsync(MaxCommands).ConfigureAwait(false);
    }

    /// <summary>Waits until at most so many commands are in flight.</summary>
    /// <exception cref="LinkException">A command had no effect.</exception>
    public async ValueTask DrainAsync(int keep = 0)
    {
        while (_inFlight.TryPeek(out var first)
            && (first.Task.IsCompleted || _inFlight.Count > keep || _bytes > (long)MaxBatches * replica.BatchBytes))
        {
            _bytes -= _inFlight.Dequeue().Bytes;
            if (!first.Task.IsCompleted)
            {
                await first.Task.ConfigureAwait(false);
                await replica.Group.LeaveStepAsync();
            }

            if (!replica.TookEffect(await first.Task.ConfigureAwait(false)))
            {
                throw new LinkException(LinkError.Unavailable, "A batch no longer fitted the standby's state.");
            }
        }
    }
}
