namespace Replication.StateMachines;

/// <summary>A state machine that checks every proposal, embedded or remote, before it enters the log.</summary>
public interface IValidatingStateMachine : IStateMachine
{
    /// <summary>Refuses a command by throwing. It must refuse every command for which
    /// <see cref="IStateMachine.Apply"/> could throw, because that would stop all replicas.</summary>
    /// <param name="command">The command; valid during the call.</param>
    /// <remarks>Runs on the proposing node, concurrently with all other members, so it must not use the machine's
    /// state. It may run more than once for a proposal, and never runs for a committed entry. The proposer gets an
    /// <see cref="ArgumentException"/>.</remarks>
    void ValidateCommand(ReadOnlySpan<byte> command);
}
