using Replication.Cluster.Levels;
using Replication.Groups.Scheduling;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;
using Replication.Transport;

namespace Replication.Groups.Clocks;

/// <summary>Bounds of the current time that a majority of a group's voters confirm, in Unix milliseconds.</summary>
/// <param name="Earliest">A time that a majority has reached, without the jumps since the committed reading.</param>
/// <param name="Latest">A time that a majority had not passed when the leader asked.</param>
/// <param name="LogTime">The leader's log time when it asked.</param>
internal readonly record struct AgreedTime(long Earliest, long Latest, long LogTime);

/// <summary>Asks a group's voters for the time, and answers the leader's questions. Stepped by the group's executor.
/// </summary>
/// <remarks>The earliest time of one reading minus the latest of the reading before has certainly passed. Each majority
/// has a correct clock unless most are wrong. And two majorities share a voter, which leaves out every jump of its
/// clock unless it has restarted.</remarks>
internal sealed class VoterClocks(GroupContext group)
{
    // The leader waits briefly for further replies if a majority differs by more.
    private const long MaxSpreadMilliseconds = 1000;

    private readonly Dictionary<NodeId, ClockReading> _replies = [];
    private (ClockReading Question, long LogTime)? _round;
    private Instant _resendAt;
    private (long Term, long Serial) _asked;

    // The least difference between the wall clock and the monotonic clock: since the first question of the previous
    // serial number, and since that of the current one.
    private long _previousOffset = long.MaxValue;
    private long _currentOffset = long.MaxValue;

    /// <summary>Gets when <see cref="Ask"/> must be called again if no reply arrives.</summary>
    public Instant Deadline => _resendAt;

    private TurnContext Turn => group.Turn;

    private long Monotonic => Turn.Now.Nanoseconds / 1_000_000;

    /// <summary>Notes this turn's wall clock.</summary>
    public void Observe()
    {
        long offset = Turn.WallUnixMilliseconds - Monotonic;
        (_previousOffset, _currentOffset) = (Math.Min(_previousOffset, offset), Math.Min(_currentOffset, offset));
    }

    /// <summary>Starts or continues a round of questions on the leader.</summary>
    /// <param name="serial">See <see cref="ClockReading.Serial"/>.</param>
    /// <param name="logTime">The current log time.</param>
    /// <param name="config">The group's timeouts.</param>
    /// <returns>The result, which ends the round; null while replies are missing.</returns>
    public AgreedTime? Ask(long serial, long logTime, RaftConfig config)
    {
        Term term = group.Raft.Status.CurrentTerm;
        if (_round is not var (known, _) || known.Term != term || known.Serial != serial
            || Turn.Now - new Instant(known.AskedAt) > config.ElectionTimeoutMax)
        {
            (_round, _resendAt) = ((new(group.Id, term, serial, Turn.Now.Nanoseconds), logTime), Turn.Now);
            _replies.Clear();
        }

        (ClockReading question, long askedAtLogTime) = _round!.Value;
        _replies[group.Raft.Self] = Answer(question);
        Membership members = group.Raft.Status.Membership;
        NodeId[] missing =
        [
            .. members.Members.Concat(members.Outgoing).Where(member => member.Votes).Select(member => member.Id)
                .Distinct().Where(voter => !_replies.ContainsKey(voter)),
        ];
        bool isLate = Turn.Now - new Instant(question.AskedAt) >= config.HeartbeatInterval;
        if (Reached(members, reply => reply.Steady) is { } earliest
            && -Reached(members, reply => -reply.Wall) is { } latest
            && (missing is [] || isLate || latest - earliest <= MaxSpreadMilliseconds))
        {
            _round = null;
            return new(earliest, latest, askedAtLogTime);
        }

        if (Turn.Now >= _resendAt)
        {
            _resendAt = Turn.Now + config.HeartbeatInterval;
            foreach (NodeId voter in missing.Where(voter => Turn.Transport.Supports(voter, Feature.Downtime)))
            {
                Turn.Messages.Send(voter, question);
            }
        }

        return null;
    }

    public void Received(NodeId from, ClockReading message)
    {
        if (!message.IsReply && (message.Term.Value, message.Serial).CompareTo(_asked) >= 0)
        {
            Turn.Messages.Send(from, Answer(message));
        }
        else if (message.IsReply && _round is var (question, _)
            && (message.Term, message.Serial, message.AskedAt) == (question.Term, question.Serial, question.AskedAt))
        {
            _replies[from] = message;
        }
    }

    private static long Bounded(long time) => Math.Clamp(time, 0, ClockReport.MaxUnixMilliseconds);

    private ClockReading Answer(ClockReading question)
    {
        if (question.Serial != _asked.Serial)
        {
            (_previousOffset, _currentOffset) = (_currentOffset, long.MaxValue);
        }

        _asked = (question.Term.Value, question.Serial);
        Observe();
        return new(group.Id, question.Term, question.Serial, question.AskedAt)
        {
            IsReply = true,
            Wall = Bounded(Turn.WallUnixMilliseconds),
            Steady = Bounded(Monotonic + _previousOffset),
        };
    }

    // The highest value that a majority has reached, in both configurations during a change.
    private long? Reached(Membership members, Func<ClockReading, long> valueOf)
    {
        long reached = Math.Min(In(members.Members), members.IsJoint ? In(members.Outgoing) : long.MaxValue);
        return reached == long.MinValue ? null : reached;

        long In(IReadOnlyList<RaftMember> configuration) => Majority.Reached(
        [
            .. configuration.Where(member => member.Votes).Select(member =>
                _replies.TryGetValue(member.Id, out ClockReading? reply) ? valueOf(reply) : long.MinValue),
        ]);
    }
}
