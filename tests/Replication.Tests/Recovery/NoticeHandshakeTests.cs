using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Recovery;

/// <summary>Who gets the notice of a recovery, and whose notice counts. Node 1 has given node 2 up.</summary>
public sealed class NoticeHandshakeTests : IDisposable
{
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3);
    private static readonly byte[] Notice = [7];

    private readonly DataDirectory _survivor = Start(One), _lost = Start(Two);
    private readonly Observer _atSurvivor = new(), _atLost = new();

    public NoticeHandshakeTests()
    {
        Assert.Null(new PeerHandshake(_survivor).Judge(HelloOf(_lost), Two, Two, out _));
        Assert.Null(new PeerHandshake(_lost).Judge(HelloOf(_survivor), One, One, out _));
        (_survivor.Observer, _lost.Observer) = (_atSurvivor, _atLost);
        _survivor.Refuse([Two]);
    }

    public static TheoryData<string> Faults =>
        ["version", "cluster", "directory", "incarnation", "founders", "certificate"];

    public void Dispose()
    {
        _survivor.Dispose();
        _lost.Dispose();
    }

    [Fact]
    public void The_known_directory_gets_the_notice_even_as_an_older_copy()
    {
        PeerHandshake survivor = new(_survivor);

        Assert.Equal(Notice, survivor.NoticeFor(HelloOf(_lost), Two));
        Assert.Equal(Notice, survivor.NoticeFor(HelloOf(_lost) with { Boots = BootHistory.None }, NodeId.None));
    }

    [Theory]
    [MemberData(nameof(Faults))]
    public void No_other_node_with_its_id_gets_one(string fault)
    {
        NodeId certified = fault == "certificate" ? Three : Two;

        Assert.Empty(new PeerHandshake(_survivor).NoticeFor(With(fault, HelloOf(_lost)), certified) ?? []);
    }

    [Fact]
    public void A_notice_counts_even_if_this_node_refuses_its_sender()
    {
        _lost.Refuse([One]);

        new PeerHandshake(_lost).TakeRefusal(HelloOf(_survivor), One, One, Notice);

        Assert.Equal([One], _atLost.Senders);
    }

    [Theory]
    [MemberData(nameof(Faults))]
    [InlineData("older copy")]
    [InlineData("address")]
    public void A_notice_does_not_count_if_its_sender_fails_another_check(string fault)
    {
        new PeerHandshake(_lost).TakeRefusal(
            With(fault, HelloOf(_survivor)), fault == "address" ? Three : One, fault == "certificate" ? Three : One,
            Notice);

        Assert.Empty(_atLost.Senders);
    }

    [Fact]
    public void A_refused_node_is_a_sign_of_life_unless_it_was_wiped()
    {
        PeerHandshake survivor = new(_survivor);

        Assert.NotNull(survivor.Judge(With("directory", HelloOf(_lost)), NodeId.None, Two, out _));
        Assert.Empty(_atSurvivor.Contacts);
        Assert.NotNull(survivor.Judge(HelloOf(_lost), NodeId.None, Two, out _));
        Assert.Equal(Two, Assert.Single(_atSurvivor.Contacts).Node);
    }

    private static PeerHello HelloOf(DataDirectory directory) => new PeerHandshake(directory).Hello;

    private static PeerHello With(string fault, PeerHello hello) => fault switch
    {
        "version" => hello with { VersionMin = 98, VersionMax = 99 },
        "cluster" => hello with { Identity = hello.Identity with { ClusterId = Guid.NewGuid() } },
        "directory" => hello with { Identity = hello.Identity with { DirectoryId = Guid.NewGuid() } },
        "incarnation" => hello with { Incarnation = 2 },
        "founders" => hello with { Founders = "1 2" },
        "older copy" => hello with { Boots = BootHistory.None },
        _ => hello,
    };

    private static DataDirectory Start(NodeId node)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, ClusterId, node, [Member(1), Member(2), Member(3)], Guid.NewGuid());
        DataDirectory directory = DataDirectory.Open(disk, ClusterId, node);
        directory.Begin(new Boot(1, 5));
        return directory;
    }

    private sealed class Observer : IHandshakeObserver
    {
        public List<PeerContact> Contacts { get; } = [];

        public List<NodeId> Senders { get; } = [];

        public void Contacted(PeerContact contact) => Contacts.Add(contact);

        public byte[]? NoticeFor(NodeId peer, Guid directory) => Notice;

        public void Notified(NodeId sender, byte[] notice) => Senders.Add(sender);
    }
}
