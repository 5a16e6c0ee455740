using System.Collections.Immutable;
using MessagePack;
using Microsoft.Extensions.Logging;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Recovery;

/// <summary>A node's part in recoveries from lost nodes. Stepped, with one owner.</summary>
/// <remarks>It acts only on an operator's command. docs/contribute/recovery.md explains why it is safe.</remarks>
/// <param name="node">The node.</param>
/// <param name="interval">The time between retries: the longest election timeout.</param>
/// <param name="logger">The node's log.</param>
internal sealed class RecoveryAgent(IRecoveryNode node, TimeSpan interval, ILogger logger)
{
    private const int PollsPerInterval = 16;
    private const int WorkLifetimeIntervals = 10;
    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly SortedDictionary<NodeId, StageWork> _work = [];
    private readonly HashSet<NodeId> _owed = [];
    private readonly Queue<RecoveryPacket> _own = new();
    private RecoveryRun? _run;
    private StopWork? _stop;
    private volatile ContactReport _report = ContactReport.None;
    private Instant? _steppedAt;
    private TimeSpan _warnAt;
    private volatile bool _isReplacing;

    public IRecoveryNode Node => node;

    public TimeSpan Interval => interval;

    public ILogger Logger => logger;

    /// <summary>Gets for how long the agent has run, without the pauses of its process.</summary>
    public TimeSpan Clock { get; private set; }

    public PeerContacts Contacts { get; } = new();

    /// <summary>Gets what the contacts meant at the last step. Thread-safe.</summary>
    public ContactReport Report => _report;

    /// <summary>Gets the nodes that finished recoveries have given up. Thread-safe.</summary>
    public ImmutableSortedSet<NodeId> GivenUp => node.Progress switch
    {
        { IsUnfinished: false } progress => progress.Refused,
        var progress =>
        [
            .. node.Known.Placement.LostNodes,
            .. progress.ListFinal().Where(each => each.Number <= progress.Finished).SelectMany(each => each.Lost),
        ],
    };

    /// <summary>Gets the nodes that only an unfinished recovery refuses. Thread-safe.</summary>
    public ImmutableSortedSet<NodeId> Named => node.Progress.Refused.Except(GivenUp);

    /// <summary>Gets when this node last began to probe for a recovery.</summary>
    public TimeSpan SurveyedAt { get; private set; }

    /// <summary>Gets or sets whether this node writes the state of lost groups. Until it has, no other node may start
    /// a recovery, which could make those replicas members of a working group. Thread-safe.</summary>
    public bool IsReplacing
    {
        get => _isReplacing;
        set => _isReplacing = value;
    }

    /// <summary>Starts a run, and abandons any earlier one. A step should follow.</summary>
    /// <param name="id">A random number.</param>
    /// <param name="lost">The nodes that can never run again.</param>
    /// <param name="acceptsLoss">False to plan only.</param>
    public RecoveryRun Start(long id, IEnumerable<NodeId> lost, bool acceptsLoss) =>
        _run = new RecoveryRun(this, id, RecoveryStage.Survey, lost, acceptsLoss);

    /// <summary>Starts a run that cancels an unfinished recovery, as <see cref="Start"/> does.</summary>
    public RecoveryRun StartCancel(long id) =>
        _run = new RecoveryRun(this, id, RecoveryStage.Review, [], acceptsLoss: false);

    /// <summary>Handles a peer's message. A step should follow.</summary>
    public void Received(NodeId from, RecoveryMessage message)
    {
        try
        {
            Handle(from, RecoveryCodec.Read(message.Packet));
        }
        catch (Exception e) when (e is MessagePackSerializationException or NewerFormatException)
        {
            if (Clock >= _warnAt)
            {
                _warnAt = Clock + WarningInterval;
                logger.RecoveryMessageIgnored(from.Value, e.Message);
            }
        }
    }

    /// <summary>Acts, and returns when it wants the next step.</summary>
    public Instant Step(Instant now)
    {
        Clock += new TimeSpan(Math.Min((now - (_steppedAt ?? now)).Ticks, (interval + IdleInterval).Ticks));
        _steppedAt = now;
        if (_stop is not null)
        {
            _stop.Step();
            return now + (interval / PollsPerInterval);
        }

        FollowRecord();
        Contacts.Update(Clock, GivenUp);
        _report = new(
            [.. Named.Where(each => Contacts.HasRunSince(each, TimeSpan.MinValue))], [.. Contacts.ListRivals()]);
        _run?.Step();
        _run = _run is { HasEnded: false } ? _run : null;
        HandleOwn();
        foreach (NodeId asker in _work.Count == 0 ? [] : _work.Keys.ToArray())
        {
            Work(asker, _work[asker]);
        }

        HandleOwn();
        if (node.Progress.IsUnfinished && Clock >= _warnAt)
        {
            _warnAt = Clock + WarningInterval;
            logger.RecoveryUnfinished(node.Progress.Number);
        }

        return now + (_run is null && _work.Count == 0 ? IdleInterval : interval / PollsPerInterval);
    }

    public void Send(IEnumerable<NodeId> receivers, RecoveryPacket packet)
    {
        RecoveryMessage? message = null;
        foreach (NodeId receiver in receivers)
        {
            if (receiver == node.Id)
            {
                _own.Enqueue(packet);
            }
            else if (node.Transport.IsConnectedTo(receiver))
            {
                message ??= new RecoveryMessage(RecoveryCodec.Write(packet));
                node.Transport.Send(receiver, message);
            }
        }
    }

    // This is how a node that joins later learns whom to refuse.
    private void FollowRecord()
    {
        IEnumerable<NodeId> refused = node.Known.Placement.LostNodes;
        if (!node.Progress.Refused.IsSupersetOf(refused))
        {
            node.Save(node.Progress with { Refused = node.Progress.Refused.Union(refused) });
        }
    }

    private void HandleOwn()
    {
        while (_own.TryDequeue(out RecoveryPacket? packet))
        {
            Handle(node.Id, packet);
        }
    }

    private void Handle(NodeId from, RecoveryPacket packet)
    {
        switch (packet)
        {
            case LifeProbe { IsReply: false } probe:
                Send([from], probe with { IsReply = true });
                break;
            case LifeProbe probe:
                _work.Values.FirstOrDefault(work => work.Request is { Stage: RecoveryStage.Survey } survey
                    && survey.Run == probe.Run && survey.Lost.Contains(from))?.Responder = from;
                _run?.Heard(from, probe);
                break;
            case LossNotice notice when notice.Directory == node.DirectoryId && notice.Recovery.Lost.Contains(node.Id):
                Obey(from, notice);
                break;
            case StageReply reply:
                _run?.Received(from, reply);
                break;
            case StageRequest request:
                if (_work.GetValueOrDefault(from)?.Request is not { } old || old.Run != request.Run
                    || old.Round < request.Round)
                {
                    _work[from] = new StageWork(this, request);
                    SurveyedAt = request.Stage == RecoveryStage.Survey ? Clock : SurveyedAt;
                }

                (_work[from].AskedAt, _warnAt) = (Clock, Clock + WarningInterval);
                _owed.Add(from);
                break;
        }
    }

    private void Obey(NodeId sender, LossNotice notice)
    {
        string? exception = GivenUp.Contains(sender) ? "it has finished a recovery without that node"
            : node.Loss.Overridden.Contains(sender) ? "an operator has overridden its stop"
            : null;
        if (exception is null)
        {
            _stop ??= new StopWork(this, sender, notice);
            return;
        }

        Contacts.Add(new PeerContact(sender), Clock, declaresUsLost: true);
        if (Clock >= _warnAt)
        {
            _warnAt = Clock + WarningInterval;
            logger.NoticeIgnored(sender.Value, exception);
        }
    }

    private void Work(NodeId asker, StageWork work)
    {
        StageReply reply = IsReplacing && asker != node.Id && !work.Request.FollowsPlan
            ? work.Refuse($"Node {node.Id} is filling or emptying a group. Wait until that command has ended.")
            : work.Step();
        bool hasEnded = reply.Outcome != StageOutcome.Working;
        if (_owed.Remove(asker) || hasEnded)
        {
            Send([asker], reply);
        }

        if (hasEnded || Clock > work.AskedAt + (WorkLifetimeIntervals * interval) + IdleInterval)
        {
            _work.Remove(asker);
        }
    }
}
