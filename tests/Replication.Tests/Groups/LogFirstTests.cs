using Replication.Groups;
using Replication.Transport;

namespace Replication.Tests.Groups;

public sealed class LogFirstTests
{
    [Theory]
    [InlineData(GroupSettings.LogFirstBytesMin, true)]
    [InlineData(GroupSettings.LogFirstBytesMin - 1, false)]
    public void Only_much_goes_to_the_own_log_before_it_is_sent(int bytes, bool isLogFirst)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, new string('x', bytes));
        cluster.RunFor(0.2);
        List<bool> wasHandedOver = [];
        cluster.Loses = (_, _, message) =>
        {
            if (message is RaftPeerMessage { EntrySpan.IsEmpty: false })
            {
                wasHandedOver.Add(leader.HasHandedOver);
            }

            return false;
        };

        cluster.Commit(leader, new string('y', bytes));

        Assert.Equal([isLogFirst, isLogFirst], wasHandedOver);
    }
}
