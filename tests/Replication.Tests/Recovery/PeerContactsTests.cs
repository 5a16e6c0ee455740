using Replication.Cluster.Recovery;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Tests.Recovery;

/// <summary>When a node's contacts show that two clusters run under one id.</summary>
public sealed class PeerContactsTests
{
    private static readonly PeerContact Peer = new(new NodeId(2), "http://127.0.0.1:7002");

    private readonly PeerContacts _contacts = new();
    private readonly HashSet<NodeId> _givenUp = [];
    private TimeSpan _now;

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void A_node_that_stops_around_the_time_that_it_is_given_up_is_never_a_rival(int secondsAfter)
    {
        Assert.Empty(Run(seconds: 5, Peer));

        _givenUp.Add(Peer.Node);

        Assert.Empty(Run(secondsAfter, Peer));
        Assert.Empty(Run(seconds: 15, contact: null));
    }

    [Theory]
    [InlineData(true, false, false)]
    [InlineData(false, true, false)]
    [InlineData(false, false, true)]
    public void A_node_with_another_history_is_a_rival_while_it_keeps_running(
        bool isGivenUp, bool isOtherIncarnation, bool declaresUsLost)
    {
        PeerContact contact = Peer with { IsOtherIncarnation = isOtherIncarnation };
        if (isGivenUp)
        {
            _givenUp.Add(contact.Node);
        }

        Assert.Empty(Run(seconds: 3, contact, declaresUsLost));
        Assert.Equal([contact], Run(seconds: 1, contact, declaresUsLost));

        Run(seconds: 11, contact: null);
        Assert.Empty(_contacts.ListRivals());
    }

    // Steps once a second, as the agent does, and returns every rival that a step reported.
    private List<PeerContact> Run(int seconds, PeerContact? contact, bool declaresUsLost = false)
    {
        List<PeerContact> rivals = [];
        for (int i = 0; i < seconds; i++, _now += TimeSpan.FromSeconds(1))
        {
            if (contact is not null)
            {
                _contacts.Add(contact, _now, declaresUsLost);
            }

            _contacts.Update(_now, _givenUp);
            rivals.AddRange(_contacts.ListRivals());
        }

        return rivals;
    }
}
