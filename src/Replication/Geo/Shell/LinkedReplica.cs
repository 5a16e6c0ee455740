using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>This node's replica of a group, as the link code reads and changes it. Thread-safe.</summary>
/// <remarks>All link code waits only through the group client and the link transport, so a simulation can run it.
/// </remarks>
internal sealed class LinkedReplica(
    GroupClient group, IRevisionEngine engine, ILinkedData data, PrimaryGuard guard, LinkEnvironment environment)
{
    private const int MaxAttempts = 5;

    private long _random = environment.Entropy;
    private long _nudges;

    public GroupClient Group => group;

    public ILinkedData Data => data;

    public PrimaryGuard Guard => guard;

    public LinkEnvironment Environment => environment;

    /// <summary>Gets whether the group is placed, and so moves between nodes.</summary>
    public bool IsPlaced => group.Presence is not null;

    public PublishSignal Published { get; } = new();

    public PublishSignal StateChanged { get; } = new();

    /// <summary>Gets how often <see cref="Nudge"/> was called.</summary>
    public long Nudges => Volatile.Read(ref _nudges);

    public GroupHead? Head => engine.PublishedMetadata as GroupHead;

    public GeoState State => Head?.Geo ?? GeoState.None;

    public LinkPosition Position => Read(PositionOf);

    public HybridTimestamp LogTime => engine.PublishedTimestamp;

    public bool IsLeader => group.Status.Raft.Role == RaftRole.Leader;

    /// <inheritdoc cref="Feature.IndexRules"/>
    public bool AllowsIndexRules => Head.Has(Feature.IndexRules);

    public GroupProfile Profile => new(environment.ClusterId, data.Kind, environment.Limits)
    {
        IsUpgraded = true,
        AllowsIndexes = true,
        AllowsIndexRules = AllowsIndexRules,
    };

    /// <summary>Gets where other clusters reach this group. Any node forwards to a placed one.</summary>
    public IReadOnlyList<Uri> Endpoints =>
    [
        .. ((IsPlaced ? environment.ClusterNodes() : null) ?? group.Status.Raft.Membership).Members
            .Where(member => member.HoldsData).Take(16).Select(member => new Uri(member.Address)),
    ];

    /// <summary>Gets the size that batches aim for. An entry carries at most twice as much.</summary>
    public int BatchBytes => engine.MaxRecordBytes / 8;

    public static LinkPosition PositionOf(EngineSnapshot state, GroupHead head) =>
        new(head.Epochs, head.Revision, head.ClockAt(state.Timestamp).Value)
        {
            FirstKept = head.FirstKept,
            IsEtcd = head.IsEtcd,
            Segments = head.Segments is [] ? null : head.Segments,
        };

    public long NextRandom() => Interlocked.Add(ref _random, unchecked((long)0x9E3779B97F4A7C15)) & long.MaxValue;

    /// <summary>Wakes the copying loop of a managed link, which sleeps while there is nothing to copy.</summary>
    public void Nudge()
    {
        Interlocked.Increment(ref _nudges);
        StateChanged.Raise();
    }

    public EngineSnapshot Capture()
    {
        group.ThrowIfUnreadable();
        return (EngineSnapshot)engine.CaptureSnapshot();
    }

    public T Read<T>(Func<EngineSnapshot, GroupHead, T> read)
    {
        using EngineSnapshot state = Capture();
        return read(state, (GroupHead)state.Metadata!);
    }

    /// <summary>Tells whether this node has applied a position of a primary, which is then durable here.</summary>
    public bool Includes(StorePosition position, long segment) => Head is { HasData: true } head
        && head.Check(position) == StoreError.None && head.ClockAt(LogTime) >= position.Timestamp
        && HistorySegments.Agrees(head.Segments, position.Revision, segment);

    /// <inheritdoc cref="Includes(StorePosition, long)"/>
    public bool Includes(LinkPosition position) => Includes(position.Point, position.SegmentId);

    /// <summary>Gets the time since a moment, allowing for a slow clock.</summary>
    public TimeSpan Since(Instant moment) => (group.Now - moment) / (1 - environment.ClockDrift);

    public Link Find(GeoState state, string name) => state.Find(name) ?? throw new LinkException(
        LinkError.NotFound,
        $"'{group.Name}' has no link '{name}' in cluster {environment.ClusterId}. Its links are: "
        + $"{string.Join(", ", state.Links.Select(link => link.Name).DefaultIfEmpty("none"))}.");

    /// <summary>Reads the state linearizably within this cluster.</summary>
    public async ValueTask<GeoState> CatchUpAsync(CancellationToken cancellationToken)
    {
        group.ThrowIfUnreadable();
        await group.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        await group.LeaveStepAsync();
        return State;
    }

    /// <summary>Refuses a link while a restore or an import fills the group.</summary>
    public void RequireLinkable()
    {
        if (guard.IsRestoring)
        {
            throw new LinkException(LinkError.WrongState, PrimaryGuard.ExplainRestoring(group.Name));
        }

        if (Head is { IsImporting: true })
        {
            throw new LinkException(
                LinkError.WrongState,
                $"'{group.Name}' has an unfinished import from etcd. Finish it, or run 'import --abandon'.");
        }
    }

    /// <summary>Waits for a condition on the published state, and returns whether it holds.</summary>
    public async ValueTask<bool> WaitAsync(Func<bool> condition, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Instant deadline = group.Now + timeout;
        for (Task next = Published.Next(); !condition(); next = Published.Next())
        {
            TimeSpan left = deadline - group.Now;
            if (left <= TimeSpan.Zero)
            {
                return false;
            }

            await group.WaitAsync(next, left, cancellationToken).ConfigureAwait(false);
            group.ThrowIfStopped();
        }

        return true;
    }

    /// <summary>Waits for a task that never fails. Returns false if the time ends or the node stops first.</summary>
    public async ValueTask<bool> TryWaitAsync(Task task, TimeSpan timeout)
    {
        Instant deadline = group.Now + timeout;
        try
        {
            while (!task.IsCompleted && deadline - group.Now is { Ticks: > 0 } left)
            {
                await group.WaitAsync(task, left, CancellationToken.None).ConfigureAwait(false);
                group.ThrowIfStopped();
            }
        }
        catch (Exception)
        {
            // The node has stopped.
            return false;
        }

        return task.IsCompleted;
    }

    /// <summary>Proposes a command. Commands enter the log in the order of these calls.</summary>
    public ValueTask<ProposalCompletion> ProposeAsync(LinkCommand command) =>
        group.ProposeAsync(command.ToPayload(), CancellationToken.None);

    /// <summary>Tells whether a command took effect.</summary>
    /// <exception cref="LinkException">It was not committed, or that is unknown.</exception>
    public bool TookEffect(in ProposalCompletion completion) => completion.Outcome == WriteOutcome.Committed
        ? CommandResult.Read(completion).Body.Span is [1, ..]
        : throw new LinkException(
            LinkError.Unavailable,
            completion.Outcome == WriteOutcome.Indeterminate
                ? $"Cluster {environment.ClusterId} did not confirm a change to '{group.Name}', which may have taken "
                    + "effect. Check its nodes and 'link status', then retry."
                : $"Cluster {environment.ClusterId} could not commit to '{group.Name}' ({completion.Outcome}, reason "
                    + $"{completion.Reason}). Check its nodes, then retry.");

    /// <summary>Replaces the state that a new one was derived from. Returns false if that is no longer current.
    /// </summary>
    public async ValueTask<bool> TrySetAsync(
        GeoState next, CancellationToken cancellationToken, LinkStep step = LinkStep.SetState, long number = 0,
        bool keepsLeases = false, bool isSwitchover = false)
    {
        // A former primary's own clock says nothing about what its successor has closed.
        bool becomesStandby = next.Role == GeoRole.Standby && State.Role != GeoRole.Standby;
        LinkCommand command = new(step, next.Version)
        {
            State = next,
            Number = number,
            KeepsLeases = keepsLeases,
            IsSwitchover = isSwitchover && data.Kind == GroupKind.KeyValueStore,
            Progress = becomesStandby ? new CopyProgress(0, 0, IsSeeded: step != LinkStep.Attach) : null,
        };
        bool isSet = TookEffect(await ProposeAsync(command).ConfigureAwait(false));
        await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        return isSet;
    }

    /// <summary>Applies a decision to the current state, again if another change came first. Null means no change.
    /// </summary>
    public async ValueTask ChangeAsync(
        Func<GeoState, GeoState?> decide, CancellationToken cancellationToken, LinkStep step = LinkStep.SetState,
        long number = 0)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            if (decide(State) is not { } next
                || await TrySetAsync(next, cancellationToken, step, number).ConfigureAwait(false))
            {
                return;
            }
        }

        throw new LinkException(LinkError.Unavailable, $"The links of '{group.Name}' keep changing. Retry.");
    }
}
