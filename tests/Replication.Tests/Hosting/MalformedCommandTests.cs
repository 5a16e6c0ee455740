using System.Buffers;
using Recipes;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class MalformedCommandTests
{
    private const string Group = "counter";

    [Fact]
    public async Task A_cluster_with_a_malformed_entry_recovers_with_an_apply_that_rejects_it()
    {
        bool isRepaired = false;
        await using TestCluster cluster = await StartAsync(
            options => (options.ReadTimeout, options.WriteTimeout) = (Patience, Patience),
            definition => definition.StateMachines[Group] = isRepaired ? new RepairedCounter() : new Unchecked());
        ReplicaHost leader = await cluster.LeaderAsync(Group);
        ReplicatedStateMachine<Unchecked> counter = leader.StateMachine<Unchecked>(Group);
        ClientSession session = await counter.OpenSessionAsync();

        // The repaired machine would refuse to propose this longer command, but must replay it.
        byte[] padded = [.. BitConverter.GetBytes(5L), 0];
        (await counter.ProposeAsync(padded)).EnsureCommitted();
        Assert.Equal(WriteOutcome.Indeterminate, (await counter.TryProposeAsync(new byte[3], session.Next())).Outcome);
        await ExpectNoQuorumAsync();
        await RestartAsync();
        await ExpectNoQuorumAsync();

        isRepaired = true;
        await RestartAsync();

        ReplicatedStateMachine<RepairedCounter> repaired =
            (await cluster.LeaderAsync(Group)).StateMachine<RepairedCounter>(Group);
        await Assert.ThrowsAnyAsync<ArgumentException>(async () => await repaired.TryProposeAsync(new byte[3]));
        (await repaired.ProposeAsync(BitConverter.GetBytes(2L), session.Next())).EnsureCommitted();
        foreach (ReplicaHost host in cluster.Hosts)
        {
            Assert.Equal(7, await host.StateMachine<RepairedCounter>(Group).QueryAsync(machine => machine.Total));
        }

        // The last node may never learn that the entry is committed.
        Task ExpectNoQuorumAsync() => UntilAsync(() => cluster.Hosts.Count(
            host => host.Fault?.Message.Contains("rejects this command", StringComparison.Ordinal) == true) >= 2);

        async Task RestartAsync()
        {
            await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
            for (int node = 1; node <= 3; node++)
            {
                await cluster.StartNodeAsync(node);
            }
        }
    }

    [Fact]
    public void The_simulator_records_a_refused_command_as_failed()
    {
        SimulationSearch search = StateMachineSimulation.Search(() => new CarelessClients(), from: 1, count: 2);

        Assert.True(search.Verdict.Validity == Validity.Valid, search.ToString());
    }

    private sealed class CarelessClients : StateMachineWorkload<Counter>
    {
        public override Counter CreateMachine() => new();

        public override SimulatedOperation<Counter> Draw(WorkloadRandom random) => random.Chance(0.5)
            ? Command("increment", 0, 1, random.Chance(0.3) ? new byte[3] : BitConverter.GetBytes(1L))
            : Query("read", 0, counter => counter.Total);

        public override Verdict Check(History history) =>
            LinearizabilityChecker.Check(history, LinearizabilityModels.Counter);
    }

    // It checks only remote commands, so embedded proposals must still bypass the check.
    private sealed class Unchecked : IRemotelyAccessible
    {
        private readonly Counter _counter = new();

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            _counter.Apply(context, command, result);

        public IStateMachineSnapshot CaptureSnapshot() => _counter.CaptureSnapshot();

        public void RestoreSnapshot(Stream source) => _counter.RestoreSnapshot(source);

        public void ValidateCommand(ReadOnlySpan<byte> command) => _counter.ValidateCommand(command);

        public void Query(ReadOnlySpan<byte> query, IBufferWriter<byte> result) => _counter.Query(query, result);
    }
}
