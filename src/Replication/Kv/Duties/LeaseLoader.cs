using Replication.Groups;
using Replication.Kv.Machine;

namespace Replication.Kv.Duties;

/// <summary>On every replica, has the state machine's worker rebuild the lease index and refill the timers from it,
/// one page at a time.</summary>
internal sealed class LeaseLoader(KvStateMachine machine)
{
    private bool _isLoading;

    public void Run(ReplicaGroup group)
    {
        if (!_isLoading && machine.Timers.NeedsLoad)
        {
            Start(group);
        }
    }

    private static void Load(Action load)
    {
        try
        {
            load();
        }
        catch (StorageCorruptedException)
        {
            // The engine has recorded the damage. Duties pause until the repair, which reloads the timers.
        }
    }

    private void Start(ReplicaGroup group)
    {
        if (group.Applying.CanMaintain
            && machine.Timers.PlanLoad(machine.RevisionEngine!, mayWrite: !group.Applying.AwaitsCheckpoint) is { } load)
        {
            _isLoading = true;
            group.Applying.Maintain(() => Load(load), () =>
            {
                _isLoading = false;
                group.Slot.Wake();
            });
        }
    }
}
