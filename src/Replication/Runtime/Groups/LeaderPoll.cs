using MessagePack;
using Replication.Codecs;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Runtime;

/// <summary>Asks peers which groups have a leader that this node does not hear from. It wakes no group. Thread-safe,
/// with one poll at a time.</summary>
internal sealed class LeaderPoll(ITransport transport, Func<GroupId, RaftStatus?> statusOf)
{
    private const byte QueryTag = 70;
    private const byte ReplyTag = 71;

    private volatile Round? _round;

    /// <summary>Returns the replies that arrive before the limit.</summary>
    public async Task<LeaderReply[]> AskAsync(IEnumerable<NodeId> peers, GroupId[] groups, CancellationToken limit)
    {
        Round round = _round = new(
            Random.Shared.NextInt64(),
            peers.Where(transport.IsConnectedTo).ToDictionary(
                peer => peer,
                _ => new TaskCompletionSource<LeaderReply>(TaskCreationOptions.RunContinuationsAsynchronously)));
        foreach (NodeId peer in round.Replies.Keys)
        {
            Send(peer, new(QueryTag, round.Id, groups, []));
        }

        Task<LeaderReply>[] replies = [.. round.Replies.Values.Select(reply => reply.Task)];
        Task all = Task.WhenAll(replies);
        await all.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await Task.WhenAll(replies.Where(reply => reply.IsCompleted)).ConfigureAwait(false);
    }

    /// <summary>Handles a message if it is a well-formed part of a poll.</summary>
    public bool TryReceive(NodeId from, PlacementMessage message)
    {
        if (Read(message.Packet) is not { } packet)
        {
            return false;
        }

        if (packet.Tag == QueryTag)
        {
            ILookup<bool?, GroupId> votes = packet.Groups.ToLookup(group =>
                statusOf(group) is { Leader.IsNone: false } status && status.Leader != from
                    ? status.Membership.Find(from)?.Votes
                    : null);
            Send(from, new(ReplyTag, packet.Round, [.. votes[true]], [.. votes[false]]));
        }
        else if (_round is { } round && round.Id == packet.Round)
        {
            round.Replies.GetValueOrDefault(from)?.TrySetResult(new(from, [.. packet.Groups], [.. packet.Learning]));
        }

        return true;
    }

    private static Packet? Read(byte[] bytes)
    {
        try
        {
            return bytes is not [RecordVersion, QueryTag or ReplyTag, ..] ? null : Decode(
                bytes,
                static (ref r) => new Packet(
                    r.ReadByte(), r.ReadInt64(), ReadList(ref r, ReadGroupId), ReadList(ref r, ReadGroupId)));
        }
        catch (MessagePackSerializationException)
        {
            // The placement agent reports malformed packets.
            return null;
        }
    }

    private static void Write(ref StrictWriter writer, Packet packet)
    {
        WriteNumbers(ref writer, packet.Tag, packet.Round);
        WriteGroupIds(ref writer, packet.Groups);
        WriteGroupIds(ref writer, packet.Learning);
    }

    private void Send(NodeId peer, Packet packet) =>
        transport.Send(peer, new PlacementMessage(Encode(packet, Write, needsRecord: true)));

    private sealed record Packet(byte Tag, long Round, GroupId[] Groups, GroupId[] Learning);

    private sealed record Round(long Id, Dictionary<NodeId, TaskCompletionSource<LeaderReply>> Replies);
}

/// <summary>The polled groups of which a peer knows a leader, by the role of the node that asked.</summary>
internal sealed record LeaderReply(NodeId Peer, HashSet<GroupId> AsVoter, HashSet<GroupId> AsLearner);
