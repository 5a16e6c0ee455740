using Replication.Raft.Primitives;

namespace Replication.Raft.Tests.Members;

public class MembershipTests
{
    [Fact]
    public void Members_stand_in_order_of_their_ids_and_are_equal_by_value()
    {
        Membership one = new([Voter(3), Voter(1), Learner(2)], [Voter(2), Voter(1)]);
        Membership other = new([Voter(1), Learner(2), Voter(3)], [Voter(1), Voter(2)]);

        Assert.Equal([1, 2, 3], one.Members.Select(member => member.Id.Value));
        Assert.Equal(one, other);
        Assert.Equal(one.GetHashCode(), other.GetHashCode());
        Assert.NotEqual(one, one.Leave());
        Assert.NotEqual(one, new Membership(one.Members, [Voter(1), Voter(3)]));
        Assert.NotEqual(new Membership([Voter(1)]), new Membership([Voter(1) with { Address = "elsewhere" }]));
        Assert.Equal("(1 2) to (1 2:Learner 3)", one.ToString());
    }

    [Fact]
    public void Who_votes_in_either_configuration_is_a_voter_until_the_old_one_is_left()
    {
        Membership joint = new([Voter(1), Learner(2), Learner(4)], [Voter(1), Voter(2), Voter(3), Learner(5)]);

        Assert.True(joint.IsJoint);
        Assert.Equal([1, 2, 3], Ids().Where(joint.IsVoter).Select(id => id.Value));
        Assert.Equal(MemberRole.Learner, joint.Find(new NodeId(2))!.Value.Role);
        Assert.Equal(MemberRole.Voter, joint.Find(new NodeId(3))!.Value.Role);
        Assert.Null(joint.Find(new NodeId(6)));

        Membership left = joint.Leave();
        Assert.False(left.IsJoint);
        Assert.Equal([1], Ids().Where(left.IsVoter).Select(id => id.Value));
        Assert.Null(left.Find(new NodeId(3)));

        static IEnumerable<NodeId> Ids() => Enumerable.Range(1, 6).Select(id => new NodeId(id));
    }

    public static TheoryData<string, RaftMember[]> Wrong => new()
    {
        { "named once", [Voter(1), Learner(1)] },
        { "must be positive", [Voter(0)] },
        { "at least 0", [Voter(1) with { Priority = -1 }] },
        { "role of 2 is unknown", [Voter(1), Voter(2) with { Role = (MemberRole)4 }] },
        { "2 of 3 voters are witnesses", [Voter(1), Witness(2), Witness(3)] },
        { "at most 128 characters", [Voter(1) with { Region = new string('r', 129) }] },
        { "must not be null", [Voter(1) with { Address = null! }] },
        { "is a voter", [Learner(1), Learner(2)] },
        { "at most 64 members, not 65", [.. Enumerable.Range(1, 65).Select(Voter)] },
    };

    [Theory]
    [MemberData(nameof(Wrong))]
    public void Members_that_make_no_group_are_refused(string rule, RaftMember[] members)
    {
        ArgumentException error = Assert.Throws<ArgumentException>(() => new Membership(members));
        Assert.Contains(rule, error.Message, StringComparison.Ordinal);
        ArgumentException outgoing = Assert.Throws<ArgumentException>(() => new Membership([Voter(1)], members));
        Assert.Equal("outgoing", outgoing.ParamName);
    }

    [Fact]
    public void A_group_may_have_64_members_or_none()
    {
        Assert.Equal(Membership.MembersMax, new Membership(Enumerable.Range(1, 64).Select(Voter)).Members.Count);
        Assert.False(Membership.None.IsVoter(new NodeId(1)));
        Assert.Throws<ArgumentNullException>(() => new Membership(null!));
    }

    private static RaftMember Voter(int id) => new(new NodeId(id));

    private static RaftMember Witness(int id) => new(new NodeId(id), Role: MemberRole.Witness);

    private static RaftMember Learner(int id) => new(new NodeId(id), Role: MemberRole.Learner);
}
