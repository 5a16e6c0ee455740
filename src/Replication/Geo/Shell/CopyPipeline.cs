using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Commits a chain of link commands, several at a time. Each requires the stamp of the one before, so after
/// any failure the rest has no effect.</summary>
internal sealed class CopyPipeline(LinkedReplica replica, GroupHead start)
{
    private const int MaxCommands = 64;
    private const int MaxBatches = 8;
    private const int MaxResends = 50;

    private static readonly TimeSpan ResendDelay = TimeSpan.FromMilliseconds(100);

    private readonly Queue<(Task<ProposalCompletion> Task, LinkCommand Command)> _inFlight = new();
    private long _bytes;
    private int _resends;

    /// <summary>Gets the progress after the commands sent so far.</summary>
    public CopyProgress Progress { get; private set; } = start.Progress;

    /// <summary>Gets the size of the payloads in flight.</summary>
    public long Bytes => _bytes;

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
        _inFlight.Enqueue((replica.ProposeAsync(command).AsTask(), command));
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
            if (!first.Task.IsCompleted)
            {
                await first.Task.ConfigureAwait(false);
                await replica.Group.LeaveStepAsync();
            }

            ProposalCompletion completion = await first.Task.ConfigureAwait(false);
            if (completion.Reason == RejectReason.LogFull && _resends++ < MaxResends)
            {
                await ResendAsync().ConfigureAwait(false);
                continue;
            }

            _resends = 0;
            _bytes -= _inFlight.Dequeue().Command.Payload.Length;
            if (!replica.TookEffect(completion))
            {
                throw new LinkException(LinkError.Unavailable, "A batch no longer fitted the standby's state.");
            }
        }
    }

    // A report or a large revision starts over after a failure, so one that fills the log must outlast a checkpoint.
    private async Task ResendAsync()
    {
        await replica.Group.DelayAsync(ResendDelay, CancellationToken.None).ConfigureAwait(false);
        for (int left = _inFlight.Count; left > 0; left--)
        {
            LinkCommand command = _inFlight.Dequeue().Command;
            _inFlight.Enqueue((replica.ProposeAsync(command).AsTask(), command));
        }
    }
}
