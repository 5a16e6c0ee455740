using MessagePack;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Primitives;

public sealed class MembershipCodecTests
{
    private static readonly Membership Joint = new(
        [
            new RaftMember(new NodeId(2), 3, MemberRole.Voter, "https://two:7001"),
            new RaftMember(new NodeId(4), 0, MemberRole.Learner, "https://four:7001"),
        ],
        [new RaftMember(new NodeId(1)), new RaftMember(new NodeId(2))]);

    [Fact]
    public void A_membership_comes_back_as_it_was()
    {
        Assert.Equal(Joint, MembershipCodec.Read(MembershipCodec.Write(Joint)));
        Assert.Equal(Membership.None, MembershipCodec.Read(MembershipCodec.Write(Membership.None)));
        Assert.NotEqual(Joint, MembershipCodec.Read(MembershipCodec.Write(Joint.Leave())));
    }

    [Fact]
    public void No_cut_or_changed_byte_is_more_than_a_refusal_or_another_membership()
    {
        byte[] whole = MembershipCodec.Write(Joint);
        int refused = 0;
        for (int at = 0; at < whole.Length; at++)
        {
            Assert.ThrowsAny<Exception>(() => MembershipCodec.Read(whole.AsMemory(0, at)));
            byte[] changed = [.. whole];
            changed[at] ^= 0x81;
            try
            {
                Assert.NotEqual(Joint, MembershipCodec.Read(changed));
            }
            catch (MessagePackSerializationException)
            {
                refused++;
            }
        }

        Assert.True(refused > 10, $"Only {refused} changes were refused.");
    }

    [Fact]
    public void A_newer_format_is_refused()
    {
        byte[] newer = MembershipCodec.Write(Joint);
        newer[1] = 2;

        Assert.Contains(
            "format 2", Assert.Throws<MessagePackSerializationException>(() => MembershipCodec.Read(newer)).Message);
    }
}
