using System.IO.Hashing;
using System.Text.Json;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>The other cluster's reply to a heartbeat.</summary>
/// <param name="SentAt">When it was requested.</param>
/// <param name="Reply">The reply, without the groups.</param>
/// <param name="Facts">The groups.</param>
internal sealed record PeerView(Instant SentAt, StandbyMessage Reply, ClusterFacts Facts)
{
    public StandbyRecord Record => Reply.Record ?? StandbyRecord.None;
}

/// <summary>Talks to the other cluster. One heartbeat stands in for a probe of every managed link. Thread-safe.
/// </summary>
internal sealed class PeerContact(StandbyContext context, GroupSurvey survey, bool acceptsForwarding)
{
    // A primary records its standby before the standby records its role.
    private static readonly TimeSpan JoinTime = TimeSpan.FromSeconds(10);

    private volatile PeerView? _last;
    private volatile Hashed _stores = new([], 0);
    private volatile Task _refresh = Task.CompletedTask;
    private Guid? _partner;
    private Instant? _joinsUntil;

    /// <summary>Gets the last heartbeat with the other cluster of the current pair; null if there was none.</summary>
    public PeerView? View => _last is { } last && StandbyRules.IsPeer(context.Record, last.Reply) ? last : null;

    /// <summary>Calls a cluster with this one's record, and acts on the record in the reply.</summary>
    public async Task<StandbyMessage> CallAsync(
        ClusterAddress cluster, StandbyMessage request, CancellationToken cancellationToken)
    {
        request = Signed(request) with { To = cluster.ClusterId == Guid.Empty ? null : cluster.ClusterId };
        StandbyMessage reply;
        try
        {
            ILinkTransport transport = context.Environment.Transport ?? throw new LinkException(
                LinkError.Incompatible, "This node's transport cannot reach other clusters. Use the gRPC transport.");
            reply = StandbyMessage.DecodeReply(await transport
                .CallAsync(cluster, StandbyMessage.Group, request.Encode(), cancellationToken).ConfigureAwait(false));
        }
        catch (ReplicationException error) when (error is not LinkException)
        {
            throw new LinkException(LinkError.Unavailable, $"Cannot reach {cluster}: {error.Message}");
        }

        await ObserveAsync(reply, cancellationToken).ConfigureAwait(false);
        return reply;
    }

    public ValueTask<StandbyRecord> ObserveAsync(StandbyMessage message, CancellationToken cancellationToken) =>
        context.ChangeAsync(own => StandbyRules.Observe(own, message, context.ClusterId), cancellationToken);

    public StandbyMessage Signed(StandbyMessage message) => message with
    {
        From = context.ClusterId,
        Record = message.Record ?? context.Record with { Awaited = [] },
        ClusterName = context.ClusterName,
        Nodes = context.Node.Addresses,
        Limits = context.Environment.Limits,
        AcceptsForwarding = acceptsForwarding,
    };

    /// <summary>Asks any cluster for its record and its groups.</summary>
    public async Task<PeerView> InspectAsync(ClusterAddress cluster, CancellationToken cancellationToken)
    {
        (PeerView? known, Instant sentAt) = (_last, context.Now);
        StandbyMessage request = new(StandbyCall.Heartbeat)
        {
            Known = known?.Facts.Stamps ?? [],
            StoresHash = known?.Reply.StoresHash ?? 0,
            Confirms = !context.Record.IsSource,
            Histories = context.Record is { IsSource: true, IsPaired: true } ? null : ListHistories(),
        };
        StandbyMessage reply = await CallAsync(cluster, request, cancellationToken).ConfigureAwait(false);
        ClusterFacts before = known?.Facts ?? ClusterFacts.None;
        return new(
            sentAt,
            reply with { Entries = null, Stores = null, Deletions = null },
            new(reply.Stores ?? before.Stores, before.Resolve(reply.Entries ?? []))
            {
                Deletions = reply.Deletions ?? [],
            });
    }

    /// <summary>Makes a reply the <see cref="View"/>, unless that is newer. Returns the one before.</summary>
    public PeerView? Keep(PeerView view)
    {
        PeerView? old = _last;
        _last = old?.SentAt > view.SentAt ? old : view;
        return old;
    }

    /// <summary>Sends a heartbeat, and tells each of this node's managed links about its other end.</summary>
    public async Task<PeerView> BeatAsync(CancellationToken cancellationToken)
    {
        StandbyRecord record = context.Record;
        foreach ((LinkedGroup group, Link link) in ManagedLinks())
        {
            group.Contacts.Peers.Asking(link);
        }

        try
        {
            PeerView view = await InspectAsync(record.Peer ?? throw StandbyArguments.NoPeer(), cancellationToken)
                .ConfigureAwait(false);
            RequirePaired(context.Record, view.Reply);
            PeerView? old = Keep(view);
            Distribute(view);
            if (view.Record.Version != old?.Record.Version || view.Reply.StoresHash != old.Reply.StoresHash
                || view.Facts.Deletions.Length > old.Facts.Deletions.Length)
            {
                context.Wake();
            }

            return view;
        }
        catch (LinkException error)
        {
            foreach ((LinkedGroup group, Link link) in ManagedLinks())
            {
                group.Contacts.Errors.Set(link, LinkJob.Probe, error.Message);
            }

            throw;
        }
    }

    /// <summary>Updates the <see cref="View"/> if the other cluster responds, and waits only briefly for it.</summary>
    public async Task RefreshAsync(CancellationToken cancellationToken)
    {
        if (context.Now - View?.SentAt < 2 * StandbyContext.Interval)
        {
            // A slow heartbeat outlasts its caller's wait, and further ones would only slow it down.
            Task beat = _refresh is { IsCompleted: false } running ? running : _refresh = TryBeatAsync();
            await context.WaitAsync(beat, StandbyContext.Interval / 2, cancellationToken).ConfigureAwait(false);
        }

        async Task TryBeatAsync()
        {
            try
            {
                await BeatAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error)
                when (error is ReplicationException or ObjectDisposedException or OperationCanceledException)
            {
                // The heartbeat loop reports an outage.
            }
        }
    }

    /// <summary>The heartbeat loop. A follower also looks for the primary's successor.</summary>
    public async Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        Guid partner = record.IsPaired ? record.Peer!.ClusterId : Guid.Empty;
        _joinsUntil = record.IsSource && (_partner ?? partner) != partner ? context.Now + JoinTime : _joinsUntil;
        _partner = partner;
        if (!record.IsPaired || record.IsStranger)
        {
            return StandbyContext.Idle;
        }

        // A full heartbeat would make a cluster that is still joining look like one that has lost its data.
        if (context.Now < _joinsUntil && !StandbyRules.IsPeer(
            record, await CallAsync(record.Peer!, new(StandbyCall.Heartbeat), cancellationToken).ConfigureAwait(false)))
        {
            return StandbyContext.Interval / 10;
        }

        _joinsUntil = null;
        bool isFollowed = false;
        try
        {
            isFollowed = (await BeatAsync(cancellationToken).ConfigureAwait(false)).Record.IsSource;
        }
        finally
        {
            if (!isFollowed && record is { IsFollower: true, Successor: { } successor } && context.IsLeader)
            {
                await FollowAsync(record, successor, cancellationToken).ConfigureAwait(false);
            }
        }

        // A drained group starts to copy only when a heartbeat shows that its successor is promoted.
        bool isDraining = record.Role == GeoRole.Draining
            || ManagedLinks().Any(each => each.Group.Replica.State is { Role: GeoRole.Draining, Attempt: > 0 });
        return isDraining ? context.Paced(StandbyContext.Interval / 4) : StandbyContext.Interval;
    }

    public async Task<StandbyMessage> ServeAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (request.Known is null)
        {
            return Signed(StandbyMessage.Reply);
        }

        // A cluster with settings finds this out by itself, and becomes the standby if it is empty.
        await context.ChangeAsync(
            own => context.Settings is null && StandbyRules.IsDisplaced(own, request, context.ClusterId)
                ? StandbyRules.Estrange(
                    own, request.Record!, context.NextRandom(), request.Record!.Peer!, request.Record.Self!)
                : own,
            cancellationToken).ConfigureAwait(false);
        ClusterFacts facts = await survey.RunAsync(cancellationToken, request.Confirms).ConfigureAwait(false);
        HashSet<long> known = [.. request.Known];

        // The list must have every store that was created before the record began to drain, or was armed.
        StandbyMessage reply = Signed(StandbyMessage.Reply);
        (ListedStore[] stores, GroupDeletion[]? deletions) = ListStores(request.Histories);
        long hash = HashOf(stores);
        return reply with
        {
            Entries = [.. facts.Groups.Select(group => GroupEntry.Of(group, known))],
            FailoverProblem = facts.FailoverProblem,
            StoresHash = hash,
            Stores = hash == request.StoresHash ? null : stores,
            Deletions = deletions,
        };
    }

    // Both come from one state of the catalog, so a name is never gone without its deletion.
    private (ListedStore[] Stores, GroupDeletion[]? Deletions) ListStores(long[]? histories)
    {
        while (true)
        {
            ListedStore[] stores = context.Node.Stores;
            GroupDeletion[]? deletions = histories is null ? null : context.Node.Kept.FindDeletions(histories);
            if (deletions is null || ReferenceEquals(stores, context.Node.Stores))
            {
                return (stores, deletions);
            }
        }
    }

    // The catalog's leader decides for all groups, and each group's leader for its own.
    private long[] ListHistories()
    {
        IEnumerable<(string Name, long Id)> local =
            from each in context.Node.Groups
            let head = each.Replica.Head
            where head is { Epochs.Length: > 0 }
            select (each.Replica.Group.Name, head!.HistoryId);
        return
        [
            .. local.Union(survey.Last.Groups.Select(group => (group.Name, Id: group.State.Position.Point.HistoryId)))
                .Where(each => context.Node.Kept.MayKeep(each.Name))
                .Select(each => DeletedHistory.KeyOf(each.Name, each.Id)),
        ];
    }

    private void RequirePaired(StandbyRecord own, StandbyMessage reply)
    {
        string? problem = reply.Record switch
        {
            _ when !own.IsPaired => "has been removed",
            null or { Pair: 0 } or { IsStranger: true } => own.IsSource
                ? "has lost its data, or was restored. Run 'standby create' there"
                : "has lost its data, or was restored. Run 'standby failover' here, and 'standby create' there",
            { } other when other.Pair != own.Pair =>
                "is no longer paired with this one. Run 'standby delete' here, or 'standby create' on the standby",
            { IsDeleted: true } => own.Role == GeoRole.Fenced
                ? "has replaced this one, and dropped it. Run 'standby failback' here"
                : "has dropped this standby. Run 'standby create' or 'standby delete' here",
            { Peer: { } partner } when !own.IsFollower && partner.ClusterId != context.ClusterId =>
                $"is now paired with {partner}. Run 'standby {(own.IsSource ? "delete" : "failback")}' here",
            _ => null,
        };
        if (problem is not null)
        {
            _last = null;
            throw StandbyChecks.WrongState($"The cluster at {own.Peer} {problem}.");
        }
    }

    private void Distribute(PeerView view)
    {
        foreach ((LinkedGroup group, Link link) in ManagedLinks())
        {
            string name = group.Replica.Group.Name;
            if (view.Facts.Find(name) is { Link: not null } other && link.Peer.ClusterId == view.Reply.From)
            {
                // It never fails, and one group without a quorum must not hold up the others.
                _ = group.HeardAsync(link, other.State, view.SentAt);
            }
            else if (!view.Facts.Lists(name))
            {
                group.Contacts.Errors.Set(link, LinkJob.Probe, $"{link.Peer} has no '{name}'.");
            }
        }
    }

    private IEnumerable<(LinkedGroup Group, Link Link)> ManagedLinks() =>
        from each in context.Node.Groups
        let link = each.Replica.State.ManagedLink
        where link is not null
        select (each, link);

    private async Task FollowAsync(StandbyRecord record, ClusterAddress successor, CancellationToken cancellationToken)
    {
        StandbyMessage reply =
            await CallAsync(successor, new(StandbyCall.Heartbeat), cancellationToken).ConfigureAwait(false);
        if (reply.Record is { Role: GeoRole.Primary } primary && primary.Pair == record.Pair
            && primary.Epoch >= record.Epoch)
        {
            StandbyRecord next = record with { Peer = successor, Successor = record.Peer, Epoch = primary.Epoch };
            await context.TrySetAsync(next, cancellationToken).ConfigureAwait(false);
        }
    }

    private long HashOf(ListedStore[] stores)
    {
        Hashed hashed = _stores;
        if (!ReferenceEquals(hashed.Stores, stores))
        {
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(stores, StandbyJson.Default.ListedStoreArray);
            _stores = hashed = new(stores, unchecked((long)XxHash3.HashToUInt64(json)) | 1);
        }

        return hashed.Hash;
    }

    private sealed record Hashed(ListedStore[] Stores, long Hash);
}
