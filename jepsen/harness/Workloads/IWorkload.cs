using Harness.Drivers;
using Replication.Testing.Checkers;

namespace Harness.Workloads;

/// <summary>What clients do, and by which model it is judged. Callable from many clients at once.</summary>
internal interface IWorkload
{
    /// <summary>Gets the model by which its histories are judged, one of <see cref="Models.HarnessChecks"/>.</summary>
    string Model { get; }

    /// <summary>Gets what the nodes must run.</summary>
    NodeProgram Program => NodeProgram.KeyValue;

    /// <summary>Gets whether the load can go on after <see cref="ReadAllAsync"/>. If not, <see cref="Coverage"/> must
    /// not depend on those reads.</summary>
    bool CanResume => true;

    /// <summary>Gets the steps of further clients. Each node gets one pinned client for each step.</summary>
    IReadOnlyList<Func<WorkloadClient, CancellationToken, Task>> Probes => [];

    /// <summary>Writes the initial data, before load and faults begin.</summary>
    /// <exception cref="TimeoutException">The cluster did not accept the data.</exception>
    Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Makes one operation and takes it down.</summary>
    /// <param name="client">Who.</param>
    /// <param name="cancellationToken">Ends the wait; the outcome is then unknown.</param>
    Task StepAsync(WorkloadClient client, CancellationToken cancellationToken);

    /// <summary>Reads everything once more that the run has touched last.</summary>
    /// <param name="client">Who.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken);

    /// <summary>Checks that the run reached the cases that this workload targets; null if it has none.</summary>
    Verdict? Coverage(History history) => null;

    /// <summary>Gets what an operation uses.</summary>
    IEnumerable<Access> AccessesOf(Operation operation) => [new Access(operation.Key, operation.F == "read")];
}
