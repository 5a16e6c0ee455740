using Replication.Diagnostics;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Groups.Repair;

/// <summary>Spreads the steps of a group's scrub over its interval. A group without files has none.</summary>
internal sealed class ScrubScheduler(GroupContext group, LsmEngine engine)
{
    // Each start takes its first step this soon, so restarts speed a pass up instead of postponing it.
    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(5);
    private bool _isRunning;
    private bool _hasBudget;

    public Instant Deadline { get; private set; } = Instant.Never;

    private TimeSpan Interval => group.Settings.ScrubInterval;

    public void Run()
    {
        Instant now = group.Turn.Now;
        if (_isRunning || Interval == TimeSpan.Zero || engine.Store.FileBytes == 0)
        {
            Deadline = Instant.Never;
        }
        else if (Deadline == Instant.Never)
        {
            Deadline = now + (Interval < FirstDelay ? Interval : FirstDelay);
        }
        else if (now >= Deadline && !_hasBudget)
        {
            long bytes = Math.Min(engine.Store.FileBytes, engine.Store.Folder.Sizes.TableBytes);
            (Deadline, _hasBudget) = (group.Turn.Scrubs.Reserve(now, bytes), true);
        }

        if (now >= Deadline)
        {
            Start();
        }
    }

    private void Start()
    {
        (_isRunning, _hasBudget, Deadline) = (true, false, Instant.Never);
        ScrubWork.Start(group, engine.Scrubber.Step, step =>
        {
            if (step.RewroteManifest)
            {
                group.Turn.Logger.ManifestRewritten(group.Name);
            }

            double share = Math.Min(1, (double)step.Bytes / Math.Max(1, engine.Store.FileBytes));
            (_isRunning, Deadline) = (false, step.Bytes == 0 ? Instant.Never : group.Turn.Now + (Interval * share));
        });
    }
}
