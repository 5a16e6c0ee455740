using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class UnknownGroupTests
{
    [Fact]
    public async Task Only_lasting_messages_for_an_unknown_group_cause_a_warning()
    {
        ITransport? sender = null;
        await using TestCluster cluster =
            await TestCluster.StartAsync(wrap: transport => sender is null ? sender = transport : transport);
        TornTailTests.LineLog log = new();
        cluster.Loggers = log;
        await cluster.StopNodeAsync(cluster.Hosts.Single(host => host.NodeId.Value == 2));
        await cluster.StartNodeAsync(2);
        (GroupId brief, GroupId lasting) = (new(0xb1), new(0xb2));

        Send(brief);
        await Wait.UntilAsync(() =>
        {
            Send(lasting);
            return log.Lines.Any(line => line.Contains($"group {lasting},", StringComparison.Ordinal));
        });

        Assert.Single(log.Lines, line => line.Contains("does not exist on this node", StringComparison.Ordinal));

        void Send(GroupId group) => sender!.Send(new NodeId(2), new ResourceReport(group, 0, false, false));
    }
}
