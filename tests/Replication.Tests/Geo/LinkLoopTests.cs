using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cluster.Levels;
using Replication.Geo.Shell;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Log.Shell;
using Replication.Raft.Primitives;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Geo;

public sealed class LinkLoopTests
{
    // Outside the test's synchronization context, a loop continues within the call that ends its wait.
    [Fact]
    public Task The_copy_and_merge_loops_retry_while_the_leader_cannot_be_read() => Task.Run(() =>
    {
        using TestReplica log = new(isLog: true);

        // The copy loop reads a log only once it has its link metadata, which the format upgrade writes.
        log.Apply(milliseconds: 1, new LogUpkeep(1, 7) { Format = GroupFormat.Upgraded }.ToPayload());
        FakeGroupClient group = new(log) { Role = RaftRole.Leader, RefusesReads = true };

        _ = LoopsOf(group, log.Log!).RunAsync(CancellationToken.None);

        // The seconds that the probe, copy, arbiter, quorum and merge loops wait.
        Assert.Equal([1, 0.25, 60, 60, 0.25], group.Waits.Select(wait => wait.Timeout.TotalSeconds));

        group.RefusesReads = false;
        group.NowMilliseconds += 60_000;
        TaskCompletionSource[] due = [.. group.Waits.Select(wait => wait.Ended)];
        group.Waits.Clear();
        Array.ForEach(due, wait => wait.SetResult());

        Assert.Equal([1, 1, 60, 60, 60], group.Waits.Select(wait => wait.Timeout.TotalSeconds));
    });

    private static LinkLoops LoopsOf(FakeGroupClient group, LogStateMachine machine)
    {
        LinkedReplica replica = new(
            group, machine.LinkEngine!, new LogLinkData(group, machine), machine.Guard!,
            new(Guid.Empty, Transport: null, Entropy: 0, NullLogger.Instance));
        LinkContacts contacts = new(replica);
        ArbiterLease arbiter = new(replica, contacts);
        return new(replica, contacts, arbiter);
    }
}
