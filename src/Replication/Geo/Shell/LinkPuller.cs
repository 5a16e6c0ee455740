using Replication.Diagnostics;
using Replication.Geo.State;
using Replication.Storage.Engine;

namespace Replication.Geo.Shell;

/// <summary>The standby's side of a link, on its leader. Each round continues from the replicated progress.</summary>
internal sealed class LinkPuller(LinkedReplica replica, LinkContacts contacts, OutboxGate outbox, Action progressed)
{
    /// <summary>Gets whether a round would do anything.</summary>
    public bool HasWork => replica.IsLeader && (Copies(replica.State) || HasLeftovers);

    private bool HasStaged => replica.Read((state, _) => state.Rows(KeySpace.Staging, default, default).Any());

    private bool HasLeftovers => replica.Head is { Progress.Seed: null, IsImporting: false } && HasStaged;

    public async Task RunRoundAsync(CancellationToken cancellationToken)
    {
        using LinkReservation memory = replica.Environment.Receiving.For(replica.State.Source?.Peer.ClusterId);
        using LinkReservation arriving = replica.Environment.Arriving.For(replica.State.Source?.Peer.ClusterId);
        CopyTurn turn = new(replica, memory, arriving);
        await PullAsync(turn, cancellationToken).ConfigureAwait(false);
        while (turn.WasRefused && HasWork)
        {
            await turn.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (HasWork)
            {
                await PullAsync(turn, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async Task PullAsync(CopyTurn turn, CancellationToken cancellationToken)
    {
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        GroupHead head = replica.Head!;
        CopyPipeline pipeline = new(replica, head);
        if (head.Progress.Seed is null)
        {
            await ClearStagedAsync(pipeline, cancellationToken).ConfigureAwait(false);
        }

        if (!Copies(head.Geo) || head.Geo.Source is not { } link)
        {
            return;
        }

        LinkPosition cursor = CursorOf(head);
        (PeerState source, long cut) =
            await contacts.CompareAsync(link, cursor, cancellationToken).ConfigureAwait(false);
        outbox.Begin(source.Position);
        try
        {
            if (IsCurrent(head))
            {
                await CopyAsync(head, link, source, cut, pipeline, turn, cancellationToken).ConfigureAwait(false);
            }

            if (turn.WasRefused)
            {
                await pipeline.DrainAsync().ConfigureAwait(false);
            }
        }
        catch (LinkException) when (!IsCurrent(head))
        {
            // A pause, a promotion or an election ended the round.
        }
    }

    private static bool Copies(GeoState state) =>
        state is { Source.IsPaused: false } and ({ Role: GeoRole.Standby } or { IsFailingBack: true });

    private static LinkPosition CursorOf(GroupHead head) => new(head.Epochs, head.Revision, head.Progress.Closed)
    {
        FirstKept = head.FirstKept,
        IsEtcd = head.IsEtcd,
        Segments = head.Segments is [] ? null : head.Segments,
    };

    private bool IsCurrent(GroupHead head) => replica.State.Version == head.Geo.Version && replica.IsLeader;

    private async Task CopyAsync(
        GroupHead head, Link link, PeerState source, long cut, CopyPipeline pipeline, CopyTurn turn,
        CancellationToken cancellationToken)
    {
        // An empty log is a prefix of any other, but a standby cluster keeps it apart from a later log of its name.
        bool isRelated = Array.Exists(source.Position.Epochs, epoch => epoch.HistoryId == head.Epochs[0].HistoryId);
        bool hasDiverged = head.HasData && (cut < head.Revision || (link.IsManaged && !isRelated));
        if (link.IsManaged
            && (!source.Ships
                || (source.Role == GeoRole.Primary && replica.Environment.Cluster.Role is { Role: GeoRole.Primary })))
        {
            // After a failover, only a failback fills a group. The former primary has stopped by then.
            throw new LinkException(LinkError.WrongState, $"{link.Peer} is not this cluster's primary.");
        }

        if (!source.Ships)
        {
            await FollowPrimaryAsync(head.Geo, link, source, cancellationToken).ConfigureAwait(false);
        }
        else if (source.Epoch < head.Geo.Epoch)
        {
            // An edge cannot fence a replaced primary, but must not copy it either.
            throw new LinkException(
                LinkError.WrongState,
                $"{link.Peer} is in epoch {source.Epoch}, and this cluster knows epoch {head.Geo.Epoch}. Give the "
                + "newer primary with 'link update'.");
        }
        else if (head.Geo.IsFailingBack && !hasDiverged
            && Array.Exists(source.Position.Epochs, epoch => epoch.HistoryId == head.HistoryId))
        {
            await replica.TrySetAsync(LinkRules.Rejoin(head.Geo, null), cancellationToken).ConfigureAwait(false);
        }
        else if (hasDiverged && link.IsWhole && !head.Geo.IsFailingBack)
        {
            await StopAsync(head, link, cut, pipeline).ConfigureAwait(false);
        }
        else if (link.IsManaged && (source.Position.FirstKept is null) != (head.FirstKept is null))
        {
            throw new LinkException(
                LinkError.WrongState, $"'{replica.Group.Name}' is a store in one cluster, and a log in the other.");
        }
        else if (hasDiverged || head.Geo.IsFailingBack || head.Progress is not { IsSeeded: true, Seed: null }
            || !await TryFollowAsync(head, link, pipeline, turn, cancellationToken).ConfigureAwait(false))
        {
            await StageAsync(head, link, pipeline, turn, cancellationToken).ConfigureAwait(false);
            await SwitchAsync(head, link, pipeline, cancellationToken).ConfigureAwait(false);
        }
    }

    // This may be the only copy of the writes after the cut, so an operator decides.
    private static async Task StopAsync(GroupHead head, Link link, long cut, CopyPipeline pipeline)
    {
        GeoState stopped = LinkRules.Fence(head.Geo, link, head.Geo.Epoch) with
        {
            StoppedAfter = cut,
            FailbackReportId = 0,
        };
        await pipeline.SendAsync(
            pipeline.Command(LinkStep.SetState) with { State = stopped }, pipeline.Progress with { Seed = null })
            .ConfigureAwait(false);
        await pipeline.DrainAsync().ConfigureAwait(false);
    }

    // Returns false if the source no longer has the cursor.
    private async Task<bool> TryFollowAsync(
        GroupHead head, Link link, CopyPipeline pipeline, CopyTurn turn, CancellationToken cancellationToken)
    {
        try
        {
            LinkPosition cursor = CursorOf(head).Since(head.Revision);
            LinkMessage request = new(LinkCall.StreamChanges, link.Name) { Position = cursor };
            var batches =
                contacts.StreamAsync(link, request, size => turn.TryAdmit(size, pipeline.Bytes), cancellationToken);
            (LinkMessage Batch, OutboxGate.Arrival Arrival)? held = null;
            await foreach (var bytes in batches.ConfigureAwait(false))
            {
                if (!IsCurrent(head))
                {
                    break;
                }

                LinkMessage batch = LinkMessage.DecodeReply(bytes);
                contacts.Peers.Heard(link);
                if (await outbox.TryPassAsync(link, batch.Payload, cancellationToken).ConfigureAwait(false) is { } late)
                {
                    held = (batch, late);
                    break;
                }

                await ApplyAsync(batch).ConfigureAwait(false);
                if (batch.Position is null || replica.Head!.Progress.Stamp != head.Progress.Stamp)
                {
                    progressed();
                }

                if (!turn.TryContinueAfter(batch, Math.Max(bytes.Length, pipeline.Bytes)))
                {
                    break;
                }
            }

            if (held is var (last, arrival)
                && await WaitForWritesAsync(head, arrival, pipeline, turn, cancellationToken).ConfigureAwait(false))
            {
                await ApplyAsync(last).ConfigureAwait(false);
                await pipeline.DrainAsync().ConfigureAwait(false);
            }

            return true;
        }
        catch (LinkException error) when (error.Error == LinkError.Compacted)
        {
            return false;
        }

        ValueTask ApplyAsync(LinkMessage batch) => batch.Position is not { } through
            ? pipeline.DrainAsync()
            : pipeline.SendAsync(
                pipeline.Command(LinkStep.Apply) with { Position = through, Payload = batch.Payload },
                pipeline.Progress with { Closed = through.Closed });
    }

    // The stream is closed by now. Unread, or with the turn, it could block the store that it waits for.
    private async Task<bool> WaitForWritesAsync(
        GroupHead head, OutboxGate.Arrival arrival, CopyPipeline pipeline, CopyTurn turn, CancellationToken token)
    {
        await pipeline.DrainAsync().ConfigureAwait(false);
        turn.Release();
        return await outbox.WaitAsync(arrival, () => IsCurrent(head), token).ConfigureAwait(false);
    }

    private async Task StageAsync(
        GroupHead head, Link link, CopyPipeline pipeline, CopyTurn turn, CancellationToken cancellationToken)
    {
        if (!turn.TryContinue())
        {
            return;
        }

        try
        {
            replica.Environment.Logger.LinkSeeds(replica.Group.Name, link.Name);
            long stamp = pipeline.Progress.Stamp;
            LinkMessage request = new(LinkCall.StreamSnapshot, link.Name) { Seed = pipeline.Progress.Seed };
            var pages = contacts.StreamAsync(link, request, _ => true, cancellationToken);
            (LinkMessage Page, OutboxGate.Arrival Arrival)? held = null;
            await foreach (var bytes in pages.ConfigureAwait(false))
            {
                LinkMessage page = LinkMessage.DecodeReply(bytes);
                bool hasAdvanced =
                    page.Seed?.Next is { } next && !next.AsSpan().SequenceEqual(pipeline.Progress.Seed?.Next);
                contacts.Peers.Heard(link);
                if (await outbox.TryPassAsync(link, page.Payload, cancellationToken).ConfigureAwait(false) is { } late)
                {
                    held = (page, late);
                    break;
                }

                await SendAsync(page).ConfigureAwait(false);
                if (replica.Head!.Progress.Stamp != stamp)
                {
                    progressed();
                }

                // A page that only keeps the stream open must not cost it its place at the source.
                if (hasAdvanced && !turn.TryContinue())
                {
                    break;
                }
            }

            if (held is var (last, arrival)
                && await WaitForWritesAsync(head, arrival, pipeline, turn, cancellationToken).ConfigureAwait(false))
            {
                await SendAsync(last).ConfigureAwait(false);
            }

            await pipeline.DrainAsync().ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error == LinkError.Compacted)
        {
            await pipeline.SendAsync(pipeline.Command(LinkStep.ClearStaged), pipeline.Progress with { Seed = null })
                .ConfigureAwait(false);
            await pipeline.DrainAsync().ConfigureAwait(false);
            throw;
        }

        ValueTask SendAsync(LinkMessage page) => pipeline.SendAsync(
            pipeline.Command(LinkStep.Stage) with { Payload = page.Payload },
            pipeline.Progress with { Seed = page.Seed });
    }

    private async Task SwitchAsync(
        GroupHead head, Link link, CopyPipeline pipeline, CancellationToken cancellationToken)
    {
        if (pipeline.Progress.Seed is not { Next: null, At: var at })
        {
            return;
        }

        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);

        // The source may have changed since the round began.
        LinkPosition own = replica.Position;
        long cut = head.HasData ? LinkRules.CutOf(own, at) : own.Revision;
        if (cut < own.Revision && link.IsWhole && !head.Geo.IsFailingBack)
        {
            await StopAsync(head, link, cut, pipeline).ConfigureAwait(false);
            return;
        }

        // The report's rows precede the switch in the chain, so they are durable before anything is discarded.
        DivergenceReport? report = cut == own.Revision ? null
            : (link.IsManaged && cut == 0 ? DivergenceWriter.FindSaved(head, cut) : null)
                ?? await new DivergenceWriter(replica, pipeline, head.Geo.LastReportId + 1).WriteAsync(link, cut)
                .ConfigureAwait(false);
        GeoState? state = head.Geo.IsFailingBack ? LinkRules.Rejoin(head.Geo, report)
            : report is { Changes: > 0 } ? await KeepEdgeReportAsync(head.Geo, report, pipeline).ConfigureAwait(false)
            : null;
        await pipeline.SendAsync(
            pipeline.Command(LinkStep.Switch) with { Position = at, State = state },
            new CopyProgress(0, at.Closed, IsSeeded: true)).ConfigureAwait(false);
        await pipeline.DrainAsync().ConfigureAwait(false);
    }

    // An edge never waits for an operator, so its oldest report makes room.
    private static async Task<GeoState> KeepEdgeReportAsync(
        GeoState state, DivergenceReport report, CopyPipeline pipeline)
    {
        if (state.Reports is [var oldest, .. var rest] && state.Reports.Length >= LinkChecks.MaxReports)
        {
            await pipeline.SendAsync(pipeline.Command(LinkStep.DeleteReport) with { Number = oldest.Id })
                .ConfigureAwait(false);
            state = state with { Reports = rest };
        }

        return LinkRules.WithReport(state, report);
    }

    private async Task ClearStagedAsync(CopyPipeline pipeline, CancellationToken cancellationToken)
    {
        while (HasStaged)
        {
            await pipeline.SendAsync(pipeline.Command(LinkStep.ClearStaged)).ConfigureAwait(false);
            await pipeline.DrainAsync().ConfigureAwait(false);
            await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    // When another standby has become the primary, this one moves its link there.
    private async Task FollowPrimaryAsync(
        GeoState state, Link link, PeerState source, CancellationToken cancellationToken)
    {
        if (source.Primary is not { } primary || primary.ClusterId == replica.Environment.ClusterId)
        {
            throw new LinkException(LinkError.WrongState, LinkHealth.NoPrimary(replica.Head!, link, source));
        }

        Link moved = link.WithFormats(replica.AllowsIndexRules) with { Peer = primary };
        LinkMessage request = new(LinkCall.Register, link.Name) { End = moved.Reversed() };
        LinkMessage reply =
            await contacts.CallAsync(primary, replica.Group.Name, request, cancellationToken).ConfigureAwait(false);

        // The new primary keeps the id of an earlier link of this name.
        moved = moved with
        {
            Id = reply.LinkId,
            PeerAllowsIndexRules = moved.PeerAllowsIndexRules && reply.Sender!.AllowsIndexRules,
        };
        if (await replica.TrySetAsync(state.With(moved), cancellationToken).ConfigureAwait(false))
        {
            await contacts.UnregisterAsync(link, cancellationToken, reply.Sender!.Epoch).ConfigureAwait(false);
        }
    }
}
