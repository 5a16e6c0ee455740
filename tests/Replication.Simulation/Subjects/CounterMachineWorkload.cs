using Replication.Testing.Checkers;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Subjects;

/// <summary>Increments and reads the counters of a <see cref="CounterMachine"/>.</summary>
internal sealed class CounterMachineWorkload : StateMachineWorkload<CounterMachine>
{
    public override CounterMachine CreateMachine() => new();

    public override SimulatedOperation<CounterMachine> Draw(WorkloadRandom random)
    {
        int counter = random.Below(CounterMachine.Counters);
        if (random.Below(2) == 0)
        {
            return Read(counter);
        }

        byte[] command = [(byte)counter, .. BitConverter.GetBytes(random.Unique())];
        return Command("increment", counter, 1, command, result => BitConverter.ToInt64(result.Span));
    }

    public override IEnumerable<SimulatedOperation<CounterMachine>> FinalOperations() =>
        Enumerable.Range(0, CounterMachine.Counters).Select(Read);

    public override Verdict Check(History history) => CounterCheck.ExactlyOnce(history);

    private static SimulatedOperation<CounterMachine> Read(int counter) =>
        Query("read", counter, machine => machine[counter]);
}
