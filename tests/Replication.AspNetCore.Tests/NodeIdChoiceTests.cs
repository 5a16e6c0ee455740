using System.Net;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement;
using Replication.Grpc.Founding;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.AspNetCore.Tests;

public sealed class NodeIdChoiceTests
{
    private static readonly ClusterMember[] Founders = Members("1=db-1.shop.svc:7001,2=db-10:7001,3=10.0.0.3:7001");

    [Theory]
    [InlineData("db-1", null, 1)]
    [InlineData("DB-1.shop.svc.cluster.local", "0.0.0.0:7001", 1)]
    [InlineData("db-10.shop", null, 2)]
    [InlineData("other", "10.0.0.3:7001", 3)]
    [InlineData("db-1", "0.0.0.0:7002", 0)]
    [InlineData("db-1.test.svc", null, 0)]
    [InlineData("db", null, 0)]
    [InlineData("10", null, 0)]
    public void An_instance_finds_itself_by_host_name_or_listen_address(string host, string? listen, int id) =>
        Assert.Equal(
            id,
            SharedSettings.FindSelf(Founders, host, listen is null ? null : IPEndPoint.Parse(listen))?.NodeId.Value
                ?? 0);

    [Fact]
    public void Ambiguous_settings_decide_nothing()
    {
        ClusterMember[] oneHost = Members("1=db:7001,2=db:7002");

        Assert.Throws<ArgumentException>(() => SharedSettings.FindSelf(oneHost, "db", null));
        Assert.Null(SharedSettings.ListenAddress(oneHost, null));
        Assert.Equal(7001, SharedSettings.ListenAddress(Founders, null)!.Port);
    }

    [Fact]
    public void Callers_with_stale_records_never_give_an_id_twice_or_an_old_one()
    {
        Random random = new(1);
        Membership nodes = new(Founders.Select(member => member.InGroup()));
        List<PlacementState> states = [new() { Level = ClusterLevel.Record, Roster = Roster.Of(nodes) }];
        Dictionary<NodeId, Guid> given = [];
        for (int call = 0; call < 300; call++)
        {
            Guid directory = new($"{random.Next(100):x32}");
            Candidate empty = new(new(Guid.Empty, new(random.Next(30)), directory), true, null, []);
            Roster stale = states[Math.Max(0, states.Count - random.Next(1, 6))].Roster;
            EnrollmentRules rules = new(new(new("http://new:7001"), default, null, null), stale, nodes);

            // Node 9 left before the record began.
            NodeReservation chosen = rules.Reserve(empty, met: [new(9)]);
            PlacementCommand sent = PlacementCodec.ReadCommands(PlacementCodec.WriteCommands([chosen]))[0];
            states.Add(PlacementCodec.ReadState(PlacementCodec.WriteState(states[^1].Apply(sent))));

            Assert.True(chosen.Id.Value > 9);
            if (states[^1].Roster.Reserved[chosen.Id] == chosen && !given.TryAdd(chosen.Id, directory))
            {
                Assert.Equal(given[chosen.Id], directory);
            }
        }

        Assert.InRange(given.Count, 30, 300);
    }

    [Fact]
    public void A_directory_takes_one_id_and_keeps_it_through_a_quorum_recovery()
    {
        InMemoryFileSystem disk = new();
        using (FoundingDirectory empty = FoundingDirectory.Open(disk, new(Guid.NewGuid(), new(3), Guid.NewGuid()), [])!)
        {
            Assert.True(empty.TryEnroll(new(4), Members("1=a:1,4=b:1")));
            Assert.False(empty.TryEnroll(new(5), Members("1=a:1,5=b:1")));
            empty.Prepare();
            Assert.False(empty.IsPrepared);
        }

        using DataDirectory directory = DataDirectory.OpenOffline(disk);
        Assert.Null(directory.RestorePlan);
        directory.Recover();

        Assert.Equal(4, FoundingDirectory.NodeIdOf(disk, new(3)).Value);
        Assert.Equal(2, FoundingDirectory.NodeIdOf(disk, new(2)).Value);
    }

    [Fact]
    public void A_new_node_is_parsed_like_a_member_without_an_id()
    {
        const string Valid = "db-4:7001,2,region=east", Noise = "=,:/[]0-x@ ";
        Assert.Equal((new Uri("http://db-4:7001"), "east", 2), SettingText.NewNode(Valid));
        Random random = new(1);
        for (int round = 0; round < 300; round++)
        {
            string text = Valid.Insert(random.Next(Valid.Length), $"{Noise[random.Next(Noise.Length)]}");
            if (Record.Exception(() => SettingText.NewNode(text)) is not FormatException)
            {
                ClusterMember member = SettingText.Member($"4={text}");
                Assert.Equal((member.Address, member.Region, member.Priority), SettingText.NewNode(text));
            }
        }
    }

    private static ClusterMember[] Members(string text) =>
        [.. SettingText.SplitNodes(text).Select(member => SettingText.Member(member))];
}
