using System.Buffers;
using Replication.StateMachines;

namespace Replication;

/// <summary>A state machine that accepts commands and queries from every client that can call the node over gRPC.
/// Machines without this interface can be used only inside their process.</summary>
/// <remarks>Either method refuses its input by throwing. The client sees the message of an
/// <see cref="ArgumentException"/>; any other exception is logged on the node.</remarks>
public interface IRemotelyAccessible : IStateMachine
{
    /// <summary>Checks a remote command before it enters the log. It must refuse every command for which
    /// <see cref="IStateMachine.Apply"/> could throw, because that would stop all replicas.</summary>
    /// <param name="command">The command; valid during the call.</param>
    /// <remarks>Runs concurrently with all other members, so it must not use the machine's state. To check
    /// embedded proposals too, also implement <see cref="IValidatingStateMachine"/>.</remarks>
    void ValidateCommand(ReadOnlySpan<byte> command);

    /// <summary>Answers a remote query between two commands. It must not change the state.</summary>
    /// <param name="query">The query; valid during the call.</param>
    /// <param name="result">Receives the result, at most 3 MiB.</param>
    void Query(ReadOnlySpan<byte> query, IBufferWriter<byte> result);
}
