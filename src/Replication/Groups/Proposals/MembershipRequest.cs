using MessagePack;
using Replication.Primitives;
using Replication.Raft;

namespace Replication.Groups.Proposals;

/// <summary>The payload of a proposal that wants other members instead of an entry with a command: a byte that begins
/// no command, then the members wanted and those that they replace.</summary>
/// <remarks>It goes the way of every proposal, to the leader and back, but never into a log: there stands what the core
/// makes of it. A leader refuses it if the members are others by then.</remarks>
internal static class MembershipRequest
{
    private const byte Marker = 0;

    /// <summary>Makes the payload.</summary>
    /// <param name="wanted">The members wanted.</param>
    /// <param name="present">The members as the caller knows them.</param>
    /// <returns>The payload.</returns>
    /// <exception cref="ArgumentException">None of the members wanted votes.</exception>
    public static byte[] ToPayload(IReadOnlyList<RaftMember> wanted, Membership present) => wanted.Count > 0
        ? [Marker, .. MembershipCodec.Write(new Membership(wanted, present.Members))]
        : throw new ArgumentException("The change would remove every member of the group.", nameof(wanted));

    /// <summary>Gets whether a payload is such a request.</summary>
    /// <param name="payload">The payload.</param>
    public static bool IsOne(ReadOnlySpan<byte> payload) => payload.Length > 0 && payload[0] == Marker;

    /// <summary>Reads a request, which may be another node's.</summary>
    /// <param name="payload">The payload.</param>
    /// <returns>The members wanted, and as outgoing those that they replace; null if it is malformed.</returns>
    public static Membership? TryRead(ReadOnlyMemory<byte> payload)
    {
        try
        {
            Membership request = MembershipCodec.Read(payload[1..]);
            return request is { IsJoint: true, Members.Count: > 0 } ? request : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }
}
