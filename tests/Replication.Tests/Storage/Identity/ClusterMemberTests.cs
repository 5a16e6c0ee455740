using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Storage.Identity;

public class ClusterMemberTests
{
    [Fact]
    public void A_member_becomes_one_of_a_group_and_comes_back()
    {
        ClusterMember member = new(new NodeId(3), new Uri("https://three.example:5003"), 7);
        RaftMember learner = member.InGroup(MemberRole.Learner);
        Assert.Equal(new RaftMember(new NodeId(3), 7, MemberRole.Learner, "https://three.example:5003/"), learner);
        Assert.Equal(member, ClusterMember.Of(learner));
        Assert.Equal(MemberRole.Voter, member.InGroup().Role);
    }

    [Theory]
    [InlineData("")]
    [InlineData("three")]
    public void What_is_no_address_survives_and_is_not_dialled(string address)
    {
        RaftMember member = new(new NodeId(3), Address: address);
        ClusterMember here = ClusterMember.Of(member);
        Assert.False(here.Address.IsAbsoluteUri);
        Assert.Equal(member, here.InGroup());
    }

    [Fact]
    public void The_members_of_several_groups_are_taken_together_with_those_who_leave()
    {
        RaftMember One(string address) => new(new NodeId(1), Address: address);
        RaftMember two = new(new NodeId(2), Address: "http://two:2");
        RaftMember three = new(new NodeId(3), Address: "http://three:3");
        IReadOnlyList<ClusterMember> all = ClusterMember.Of(
            [new Membership([One(""), three], [One("http://one:0"), two]), new Membership([One("http://one:1")])]);
        Assert.Equal(
            ["1 http://one:0/", "2 http://two:2/", "3 http://three:3/"],
            all.Select(member => $"{member.NodeId} {member.Address}"));
        Assert.Empty(ClusterMember.Of([Membership.None]));
    }
}
