using Replication.StateMachines;
using Replication.Testing.Checkers;

namespace Replication.Testing.Simulation;

/// <summary>Describes a simulation: your state machine, its clients' operations, and how to check their
/// results.</summary>
/// <remarks>An instance serves one run on one thread, and may keep state. It must use no clock, thread or other random
/// source, or a seed will not replay. The simulator writes each snapshot again after later commands, and restores it
/// into a new machine.</remarks>
/// <typeparam name="TMachine">The state machine.</typeparam>
public abstract class StateMachineWorkload<TMachine>
    where TMachine : IStateMachine
{
    /// <summary>Returns a new machine. It is called at each start of each node.</summary>
    public abstract TMachine CreateMachine();

    /// <summary>Draws the next operation of a client: a <see cref="Command"/> or a <see cref="Query"/>.</summary>
    /// <param name="random">The client's random numbers.</param>
    /// <returns>The operation.</returns>
    public abstract SimulatedOperation<TMachine> Draw(WorkloadRandom random);

    /// <summary>Checks the clients' results, with a checker or your own rule.</summary>
    /// <param name="history">All operations of the run. One with an unknown outcome ends as
    /// <see cref="HistoryEventType.Info"/>, and its client continues under a new process number.</param>
    /// <returns>The verdict.</returns>
    public abstract Verdict Check(History history);

    /// <summary>Called when a client receives the result of a successful operation.</summary>
    /// <param name="client">The number of the client, as in <see cref="WorkloadRandom.Client"/>.</param>
    /// <param name="operation">The operation.</param>
    /// <param name="result">Its result.</param>
    public virtual void Learned(int client, SimulatedOperation<TMachine> operation, HistoryValue result)
    {
    }

    /// <summary>Gets the operations that one client runs after all faults have healed and the replicas have converged,
    /// usually reads.</summary>
    /// <returns>The operations; none by default.</returns>
    public virtual IEnumerable<SimulatedOperation<TMachine>> FinalOperations() => [];

    /// <summary>Writes bytes that must be equal on replicas that have applied the same commands.</summary>
    /// <param name="machine">The machine.</param>
    /// <param name="destination">Where to.</param>
    /// <remarks>The default writes the snapshot. Override it if equal states can have different snapshots, as when they
    /// follow the order of a hash table.</remarks>
    public virtual void WriteState(TMachine machine, Stream destination)
    {
        ArgumentNullException.ThrowIfNull(machine);
        using IStateMachineSnapshot snapshot = machine.CaptureSnapshot();
        snapshot.WriteTo(destination);
    }

    /// <summary>Creates an operation that is proposed to the log.</summary>
    /// <param name="f">Its name in the history, such as "write".</param>
    /// <param name="key">Its key in the history; <see cref="HistoryValue.Null"/> if there is only one object.</param>
    /// <param name="argument">Its argument in the history.</param>
    /// <param name="command">The command for <see cref="IStateMachine.Apply"/>. It must not change afterwards.</param>
    /// <param name="resultOf">Converts the machine's result for the history; null to record the argument. An exception
    /// fails the run.</param>
    /// <returns>The operation.</returns>
    protected static SimulatedOperation<TMachine> Command(
        string f,
        HistoryValue key,
        HistoryValue argument,
        ReadOnlyMemory<byte> command,
        Func<ReadOnlyMemory<byte>, HistoryValue>? resultOf = null) =>
        new(f, key, argument) { Command = command, ResultOf = resultOf };

    /// <summary>Makes a linearizable query, served by whichever node the client asks.</summary>
    /// <param name="f">Its name in the history, such as "read".</param>
    /// <param name="key">The object that it concerns; <see cref="HistoryValue.Null"/> if there is one only.</param>
    /// <param name="query">Looks at the machine, between two commands, and changes nothing.</param>
    /// <returns>The operation.</returns>
    protected static SimulatedOperation<TMachine> Query(
        string f, HistoryValue key, Func<TMachine, HistoryValue> query)
    {
        ArgumentNullException.ThrowIfNull(query);
        return new SimulatedOperation<TMachine>(f, key, HistoryValue.Null) { Query = query };
    }
}
