using System.Buffers;
using MessagePack;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Tests.Serialization;
using Replication.Tests.StateMachines;
using Replication.Transport;

namespace Replication.Tests.Codecs;

/// <summary>Input that release 0.1 rejects, and that the MessagePack package accepts or reports differently.</summary>
public sealed class MalformedInputTests
{
    [Theory]
    [InlineData("919302a16bc40176")] // String key.
    [InlineData("919302c4016bda000176")] // String value.
    [InlineData("919302c4016bc0")] // Nil value.
    [InlineData("919302c4016b")] // Missing value.
    [InlineData("919302c4016bc40276")] // Truncated value.
    [InlineData("919302c4016bc6ffffffff")] // Length above int.MaxValue.
    [InlineData("ddffffffff")] // Count above int.MaxValue.
    [InlineData("9193cd0102c4016bc40176")] // Kind above byte.MaxValue.
    [InlineData("919307c4016bcf8000000000000000")] // Version above long.MaxValue.
    public void A_malformed_store_command_is_rejected_and_never_merged(string operations)
    {
        using TestReplica replica = new();
        byte[] payload = Convert.FromHexString("010101" + operations);

        Assert.False(replica.Machine.AddsData(payload));
        Assert.Equal(1, PutMerger.Instance.CountMergeable(
            [TestReplica.Command(TestReplica.Put("other", "v")), payload], bytesMax: 1024));
        Assert.Equal(KeyValueStatus.Malformed, KeyValueResultCodec.Read(replica.Apply(1, payload).Body, out _, out _));
        Assert.Null(replica.Get("k"));
    }

    [Theory]
    [InlineData("969302c4016bc40176", "0401")] // Malformed at the second operation.
    [InlineData("969307c4016b05", "0100")] // The first operation's condition fails.
    public void A_batch_with_missing_operations_fails_where_it_does_in_the_first_release(string batch, string result)
    {
        using TestReplica replica = new();

        Assert.Equal(result, Convert.ToHexString(replica.Apply(1, Convert.FromHexString("010101" + batch)).Body.Span));
    }

    [Theory]
    [InlineData("cd01")]
    [InlineData("cf8000000000000001")]
    public void A_truncated_or_overflowing_integer_is_rejected_in_envelopes_and_trims(string number)
    {
        Assert.False(CommandEnvelope.TryRead(Convert.FromHexString("0104" + number), out _, out _));
        Assert.False(LogCommandCodec.TryRead(Convert.FromHexString("0102" + number), out _, out _, out _));
    }

    [Theory]
    [InlineData("9401ddffffffff9000")] // Count above int.MaxValue.
    [InlineData("94019195010001dbffffffffa09000")] // Length above int.MaxValue.
    [InlineData("94019090cd01")] // Truncated lease duration.
    public void A_malformed_membership_causes_each_callers_documented_error(string hex)
    {
        byte[] membership = Convert.FromHexString(hex);
        byte[] append =
        [
            .. Convert.FromHexString("9d0301010206" + "0000010000c2c400" + "919406"),
            (byte)EntryKind.Membership, 0, MessagePackCode.Bin8, (byte)membership.Length, .. membership,
        ];

        Assert.Null(MembershipRequest.TryRead((byte[])[0, .. membership]));
        Assert.Throws<MessagePackSerializationException>(
            () => new LogEntry(default, EntryKind.Membership, default, membership).Header);
        AssertUnreadable(append, "cut short");
    }

    [Theory]
    [InlineData("a17890", "Expected bytes")]
    [InlineData("c090", "Expected bytes")]
    [InlineData("c6ffffffff90", "cut short")]
    [InlineData("c40178930101a2c328", "not valid UTF-8")]
    public void A_malformed_forwarded_proposal_is_rejected(string commandAndRule, string reason) => AssertUnreadable(
        [0x96, (byte)PeerMessageKind.ForwardedProposal, 1, 1, 1, .. Convert.FromHexString(commandAndRule)], reason);

    [Fact]
    public void Invalid_text_in_a_membership_is_rejected_instead_of_replaced()
    {
        byte[] bytes = MembershipCodec.Write(InRegion("x"));
        bytes[Array.IndexOf(bytes, (byte)'x')] = 0xff;

        Assert.Throws<MessagePackSerializationException>(() => MembershipCodec.Read(bytes));
        Assert.ThrowsAny<ArgumentException>(() => MembershipCodec.Write(InRegion("\ud83d")));

        static Membership InRegion(string region) =>
            new([new RaftMember(new NodeId(1), 1, MemberRole.Voter, "", region)], [], TimeSpan.Zero);
    }

    private static void AssertUnreadable(byte[] message, string reason)
    {
        foreach (ReadOnlySequence<byte> input in new[] { new(message), Segments.Split(message, every: 2) })
        {
            var error = Assert.Throws<MalformedMessageException>(() => PeerMessageCodec.Read(input));
            Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        }
    }
}
