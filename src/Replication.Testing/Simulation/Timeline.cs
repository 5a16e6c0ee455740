using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Invariants;

namespace Replication.Testing.Simulation;

/// <summary>The virtual time and the events of a run. Several clusters can share one.</summary>
/// <param name="nodes">The most nodes of all clusters together.</param>
internal sealed class Timeline(int nodes)
{
    private StateHash _hash;
    private int _timers;

    public EventQueue Events { get; } = new(nodes);

    /// <summary>Gets or sets the first violation, which ends the run.</summary>
    public SimulationViolation? Violation { get; set; }

    /// <summary>Gets true time in nanoseconds since the start of the run.</summary>
    public long Now { get; private set; }

    public long EventCount { get; private set; }

    public ulong Hash => _hash.Value;

    /// <summary>Reserves consecutive timers of the queue, and returns the number of the first.</summary>
    public int ReserveTimers(int count) => (_timers += count) - count;

    public void Note(ulong number) => _hash.Add(number);

    /// <inheritdoc cref="SimulatedCluster.RunUntil"/>
    public bool RunUntil(long end, Func<bool>? condition = null)
    {
        while (Violation is null)
        {
            if (condition is not null && condition())
            {
                return true;
            }

            if (!Events.TryTake(end, out SimulationEvent next))
            {
                Now = Math.Max(Now, end);
                return false;
            }

            Now = next.Time;
            EventCount++;
            _hash.Add(next.Time);
            _hash.Add(((long)next.Actor.Number << 8) | (uint)next.Kind);
            next.Actor.Handle(next);
        }

        return false;
    }
}
