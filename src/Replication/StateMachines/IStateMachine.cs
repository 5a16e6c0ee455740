using System.Buffers;

namespace Replication.StateMachines;

/// <summary>A deterministic state machine. Every replica applies the same commands in the same order, and must reach
/// the same state.</summary>
/// <remarks><see cref="Apply"/> must depend only on the state, the command and the context: no clock, random numbers or
/// hash order. An exception from it stops the node, and every other replica at the same entry. Calls are sequential,
/// except <see cref="IStateMachineSnapshot.WriteTo"/>, but may come from different threads. A slow call delays only
/// this group.</remarks>
public interface IStateMachine
{
    /// <summary>Executes a committed command.</summary>
    /// <param name="context">Position and log time of the entry.</param>
    /// <param name="command">The command as proposed; valid during the call.</param>
    /// <param name="result">Receives the result that goes back to the proposer; may stay empty.</param>
    void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result);

    /// <summary>Captures the state after the last applied command. Later commands must not change the
    /// snapshot.</summary>
    /// <returns>The snapshot; the caller disposes it.</returns>
    IStateMachineSnapshot CaptureSnapshot();

    /// <summary>Replaces the state with a snapshot, at the start or when this replica is far behind.</summary>
    /// <param name="source">What <see cref="IStateMachineSnapshot.WriteTo"/> wrote, on this node or another.</param>
    /// <remarks>The stream cannot seek. Read it to its end: the node stops if bytes are left. May run on another
    /// thread than the other members; none of them is called meanwhile.</remarks>
    void RestoreSnapshot(Stream source);
}

/// <summary>An immutable copy of a state machine's state.</summary>
public interface IStateMachineSnapshot : IDisposable
{
    /// <summary>Writes the state. It runs on another thread while commands are applied.</summary>
    /// <param name="destination">The stream to write to.</param>
    /// <remarks>If this or <see cref="IStateMachine.CaptureSnapshot"/> throws, the node logs the error, keeps the
    /// group's log and tries a new snapshot later.</remarks>
    void WriteTo(Stream destination);
}

/// <summary>The position and time of a command in the log.</summary>
/// <param name="Id">Term and index of its entry.</param>
/// <param name="Timestamp">Log time: the leader's timestamp on the entry; the only clock a state machine may
/// use.</param>
public readonly record struct ApplyContext(LogId Id, HybridTimestamp Timestamp);
