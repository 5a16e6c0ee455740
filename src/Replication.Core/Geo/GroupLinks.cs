using System.Runtime.CompilerServices;
using Replication.Codecs;
using Replication.Geo.State;

namespace Replication.Geo;

/// <summary>Manages the links of one store or log in one cluster, embedded or remote. Thread-safe.</summary>
/// <remarks>Methods throw <see cref="LinkException"/>, or <see cref="QuorumUnavailableException"/> if this cluster has
/// no majority. Each can be repeated after a failure or a cancellation.</remarks>
public sealed class GroupLinks
{
    private readonly Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask<ReadOnlyMemory<byte>>> _call;

    internal GroupLinks(Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask<ReadOnlyMemory<byte>>> call) =>
        _call = call;

    internal ValueTask<ReadOnlyMemory<byte>> SendAsync(ReadOnlyMemory<byte> message, CancellationToken token) =>
        _call(message, token);

    /// <summary>Makes this cluster's empty group a standby. It then copies the source in the background.</summary>
    /// <remarks>A store drops its locks, elections, seed marks and cache entries.
    /// With <see cref="LinkDefinition.DiscardDivergentWrites"/>, a group with other data fails back, as in
    /// <see cref="FailbackAsync"/>. Its status then lists any report.</remarks>
    public Task CreateAsync(LinkDefinition link, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(link);
        LinkArguments.Validate(link);
        return CreateWithReportAsync(link, cancellationToken);
    }

    /// <summary>Gives this standby's link new addresses, another primary or a new lag limit. The standby keeps its
    /// data if the source's history includes it. A source that is not a primary, or was replaced, is refused.
    /// </summary>
    /// <remarks>On a primary, it changes only where that cluster reaches the standby or the arbiter. A cluster that is
    /// fenced or discards writes fails back, as in <see cref="FailbackAsync"/>.</remarks>
    /// <returns>The report of the writes that this call discarded; null if there were none.</returns>
    public async Task<DivergenceReport?> UpdateAsync(
        LinkUpdate update, CancellationToken cancellationToken = default) =>
        (await UpdateWithWarningAsync(update, cancellationToken).ConfigureAwait(false)).Report;

    /// <summary>Starts an active-active link with another cluster, or joins that cluster's link. The prefixes must be
    /// empty in each cluster that does not have the link yet.</summary>
    /// <remarks>Pausing, resuming and deleting such a link act on the cluster where they are called.</remarks>
    public Task CreateActiveActiveAsync(ActiveActiveLink link, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(link);
        LinkArguments.Validate(link);
        return CallAsync(new(LinkCall.CreateMesh, link.Name) { ActiveActive = link }, cancellationToken);
    }

    /// <summary>Stops exchanging writes with a lost cluster of an active-active link. Call it on each remaining
    /// cluster. Writes that none of them has received will not arrive.</summary>
    public Task RemovePeerAsync(string link, Guid clusterId, CancellationToken cancellationToken = default) =>
        CallAsync(new(LinkCall.RemovePeer, link) { Peer = clusterId }, cancellationToken);

    /// <summary>Lists the conflicts of this cluster's active-active link after an id, oldest first. A cluster keeps
    /// the newest 1,000, up to 16 MiB.</summary>
    public async IAsyncEnumerable<MergeConflict> ReadConflictsAsync(
        long afterId = 0, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (await CallAsync(new(LinkCall.ReadConflicts, "") { AfterConflictId = afterId }, cancellationToken)
            .ConfigureAwait(false) is { Conflicts: [_, ..] page })
        {
            foreach (MergeConflict conflict in page)
            {
                afterId = conflict.Id;
                yield return conflict;
            }
        }
    }

    /// <summary>Gets one node's view. It needs neither a majority nor the other cluster.</summary>
    public async Task<GeoStatus> GetStatusAsync(CancellationToken cancellationToken = default) =>
        (await CallAsync(new(LinkCall.Status, ""), cancellationToken).ConfigureAwait(false)).Status!;

    /// <summary>Stops copying and automatic failover. Call it on either cluster.</summary>
    public Task PauseAsync(string link, CancellationToken cancellationToken = default) =>
        CallAsync(new(LinkCall.Pause, link), cancellationToken);

    /// <summary>Continues a paused link. Call it on either cluster.</summary>
    public Task ResumeAsync(string link, CancellationToken cancellationToken = default) =>
        CallAsync(new(LinkCall.Resume, link), cancellationToken);

    /// <summary>Makes this standby the primary without losing a write, and reverses the link. Does nothing on a
    /// primary.</summary>
    public async Task<Promotion> SwitchoverAsync(string link, CancellationToken cancellationToken = default) =>
        (await CallAsync(new(LinkCall.Switchover, link), cancellationToken).ConfigureAwait(false)).Promotion!;

    /// <summary>Makes this cluster the primary without the other one. Writes that it has not received are lost, and
    /// appear in the other cluster's divergence report at failback. Does nothing on a primary.</summary>
    public async Task<Promotion> FailoverAsync(string link, CancellationToken cancellationToken = default) =>
        (await CallAsync(new(LinkCall.Failover, link), cancellationToken).ConfigureAwait(false)).Promotion!;

    /// <summary>Fails over although the other cluster holds its arbiter's lease. The arbiter refuses further renewals,
    /// and this waits until the lease has ended. Repeat an interrupted call, because the lease is not given back.
    /// </summary>
    /// <remarks>On a primary it does nothing, unless the arbiter refuses it or the other cluster is a primary of the
    /// same epoch. It then makes this cluster the only primary.</remarks>
    /// <param name="link">The link.</param>
    /// <param name="isPrimaryStopped">Whether to go ahead if the arbiter cannot be reached. <b>This gives up the
    /// guarantee of one primary</b>: if the other cluster still runs, both can acknowledge writes.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<Promotion> ForceFailoverAsync(
        string link, bool isPrimaryStopped = false, CancellationToken cancellationToken = default)
    {
        LinkMessage request = new(LinkCall.ForceFailover, link) { IsPrimaryStopped = isPrimaryStopped };
        while (true)
        {
            if (await CallAsync(request, cancellationToken).ConfigureAwait(false) is { Promotion: { } promotion })
            {
                return promotion;
            }
        }
    }

    /// <summary>Makes later fencing tokens and lease ids of this cluster use at least an epoch: at once on a primary,
    /// otherwise from the next promotion. Readers and leases continue. Held locks fire <c>Lost</c> when the new epoch
    /// begins, because their tokens are too low. The group needs no link.</summary>
    /// <param name="epoch">From 1 to 60,000. Choose one above that of every token that a lost copy issued.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The lowest epoch of later tokens, which is higher if the cluster knows of a higher one.</returns>
    public async Task<int> RaiseEpochAsync(int epoch, CancellationToken cancellationToken = default) =>
        (int)(await CallAsync(new(LinkCall.RaiseEpoch, "") { Epoch = epoch }, cancellationToken)
            .ConfigureAwait(false)).Epoch;

    /// <summary>Makes this former primary a standby, and waits until it is one. Its lost writes are saved in a report
    /// and then discarded. The failback continues if the wait is canceled.</summary>
    /// <remarks>If the other cluster has deleted the link, this adds it again, with a suffix if its name is taken.
    /// </remarks>
    /// <returns>The report; null if nothing was lost.</returns>
    public async Task<DivergenceReport?> FailbackAsync(string link, CancellationToken cancellationToken = default)
    {
        LinkMessage reply;
        do
        {
            reply = await CallAsync(new(LinkCall.Failback, link), cancellationToken).ConfigureAwait(false);
            link = NameIn(reply, link);
        }
        while (!reply.IsDone);
        return reply.Report;
    }

    /// <summary>Lists the changes of one of this cluster's <see cref="GeoStatus.Reports"/>.</summary>
    public async IAsyncEnumerable<DivergentChange> ReadDivergenceAsync(
        long reportId, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        LinkMessage request = new(LinkCall.ReadReport, "") { ReportId = reportId };

        // An increment keeps its key's lease, so a time to live counts from the first change that has the lease.
        Dictionary<long, long> ttlEnds = [];
        while (await CallAsync(request, cancellationToken).ConfigureAwait(false) is { IsDone: false } page)
        {
            foreach (ShippedChange change in ShippedChange.Decode(page.Payload)!)
            {
                int start = (int)change.HeaderBytes;
                yield return new(change.Revision, change.Timestamp, change.Key, change.Value[start..], change.IsDelete)
                {
                    Headers = HeaderCodec.Read(change.Value.Span[..start]),
                    ExpiresAt = EndOf(change) is long end ? DateTimeOffset.FromUnixTimeMilliseconds(end) : null,
                    LeaseId = change.Lease,
                };
            }

            request = request with { Row = request.Row + 1 };
        }

        long? EndOf(ShippedChange change)
        {
            if (change.HasDeadline)
            {
                return -change.LeaseTerm;
            }

            if (change.LeaseTerm >= 0 || change.Timestamp == default)
            {
                return null;
            }

            ttlEnds.TryAdd(change.Lease, change.Timestamp.UnixMilliseconds - change.LeaseTerm);
            return ttlEnds[change.Lease];
        }
    }

    /// <summary>Permanently deletes a divergence report.</summary>
    public Task DeleteDivergenceAsync(long reportId, CancellationToken cancellationToken = default) =>
        CallAsync(new(LinkCall.DeleteReport, "") { ReportId = reportId }, cancellationToken);

    /// <summary>Removes a link from this cluster. A standby keeps its data and becomes an independent, writable group,
    /// and also removes the link from the primary if it can reach it.</summary>
    public Task DeleteAsync(string link, CancellationToken cancellationToken = default) =>
        DeleteWithWarningAsync(link, cancellationToken);

    /// <summary>Fails if this group or the source's is unfit for a link, and changes nothing.</summary>
    internal Task CheckCreateAsync(LinkDefinition link, CancellationToken cancellationToken) =>
        CallAsync(new(LinkCall.CheckCreate, link.Name) { Definition = link }, cancellationToken);

    internal async Task<string?> DeleteWithWarningAsync(string link, CancellationToken cancellationToken = default) =>
        (await CallAsync(new(LinkCall.Delete, link), cancellationToken).ConfigureAwait(false)).Warning;

    internal async Task<(DivergenceReport? Report, string? Warning)> UpdateWithWarningAsync(
        LinkUpdate update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        LinkArguments.Validate(update);
        LinkMessage request = new(LinkCall.Update, update.Name) { Update = update };
        LinkMessage reply = await CallAsync(request, cancellationToken).ConfigureAwait(false);
        DivergenceReport? report = reply.IsDone ? null
            : await FailbackAsync(NameIn(reply, update.Name), cancellationToken).ConfigureAwait(false);
        return (report, reply.Warning);
    }

    internal async Task<DivergenceReport?> CreateWithReportAsync(
        LinkDefinition link, CancellationToken cancellationToken = default)
    {
        LinkArguments.Validate(link);
        await CallAsync(new(LinkCall.Create, link.Name) { Definition = link }, cancellationToken).ConfigureAwait(false);
        return link.DiscardDivergentWrites
            ? await FailbackAsync(link.Name, cancellationToken).ConfigureAwait(false)
            : null;
    }

    private static string NameIn(LinkMessage reply, string asked) => reply.Link.Length > 0 ? reply.Link : asked;

    internal async Task<LinkMessage> CallAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request.Link, "link");
        return LinkMessage.DecodeReply(await _call(request.Encode(), cancellationToken).ConfigureAwait(false));
    }
}
