using System.Runtime.CompilerServices;
using Replication.StateMachines;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Testing.Simulation;

/// <summary>Tests your state machine in simulated clusters with faults, on one thread and in virtual time.</summary>
/// <remarks>It runs the production code for consensus, the write-ahead log, sessions and snapshots. It checks that
/// replicas get the same results and end in the same state, that each request id executes once, and that the history
/// passes <see cref="StateMachineWorkload{TMachine}.Check"/>. Runs may be concurrent if their workloads share
/// nothing.</remarks>
public static class StateMachineSimulation
{
    /// <summary>Runs one seed. The result depends only on the arguments.</summary>
    /// <typeparam name="TMachine">The state machine.</typeparam>
    /// <param name="workload">Returns a new workload.</param>
    /// <param name="seed">Decides the settings, the faults and the schedule.</param>
    /// <param name="options">Settings to fix instead; null for none.</param>
    /// <param name="workloadCode">Omit it. The compiler fills it in for <see cref="SimulationReport.Replay"/>.</param>
    /// <returns>The verdict, with the history and the faults.</returns>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    /// <exception cref="FormatException">A line of <see cref="StateMachineSimulationOptions.Plan"/> is
    /// invalid.</exception>
    public static SimulationReport Run<TMachine>(
        Func<StateMachineWorkload<TMachine>> workload,
        ulong seed,
        StateMachineSimulationOptions? options = null,
        [CallerArgumentExpression(nameof(workload))] string workloadCode = "")
        where TMachine : IStateMachine
    {
        ArgumentNullException.ThrowIfNull(workload);
        options ??= new StateMachineSimulationOptions();
        RepeatableRun repeatable = new(
            (run, trace, recording) => new ClusterRun().Execute(
                run, new StateMachineSubject<TMachine>(workload()), trace, recording),
            workloadCode);
        return repeatable.Report(options.CaseOf(seed), options);
    }

    /// <summary>Runs consecutive seeds, and stops at the first failure.</summary>
    /// <typeparam name="TMachine">The state machine.</typeparam>
    /// <param name="workload">Returns a new workload for each run.</param>
    /// <param name="from">The first seed.</param>
    /// <param name="count">How many seeds at most; at least 1.</param>
    /// <param name="options">Settings to fix for all seeds; null for none.</param>
    /// <param name="workloadCode">Omit it. The compiler fills it in for <see cref="SimulationReport.Replay"/>.</param>
    /// <exception cref="ArgumentException">An option or the count is out of range.</exception>
    public static SimulationSearch Search<TMachine>(
        Func<StateMachineWorkload<TMachine>> workload,
        ulong from,
        int count,
        StateMachineSimulationOptions? options = null,
        [CallerArgumentExpression(nameof(workload))] string workloadCode = "")
        where TMachine : IStateMachine
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        int unknown = 0;
        for (int i = 0; i < count; i++)
        {
            SimulationReport report = Run(workload, from + (ulong)i, options, workloadCode);
            if (report.Verdict.Validity == Validity.Invalid)
            {
                return new SimulationSearch(i + 1, unknown, report);
            }

            unknown += report.Verdict.Validity == Validity.Unknown ? 1 : 0;
        }

        return new SimulationSearch(count, unknown, null);
    }
}
