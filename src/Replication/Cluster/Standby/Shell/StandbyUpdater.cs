using Replication.Geo;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Changes and ends a pair. It runs on the catalog's leader.</summary>
internal sealed class StandbyUpdater(
    StandbyContext context, PeerContact contact, ArbiterClient arbiter, Pairing pairing)
{
    public async Task UpdateAsync(StandbyRecord record, StandbyUpdate update, CancellationToken cancellationToken)
    {
        StandbyArguments.Validate(update);
        bool changesTerms = update is { Arbiter: not null } or { RemovesArbiter: true };
        if (!record.IsPaired && (changesTerms || update.Peer is not null))
        {
            throw StandbyArguments.NoPeer();
        }

        // The standby must drop the old arbiter before the primary does.
        if ((changesTerms && record.Role != GeoRole.Standby)
            || (record.IsFollower && update is not { Arbiter: null, RemovesArbiter: false, Exclude: [], Include: [] }))
        {
            throw StandbyChecks.WrongState($"Make this change on the standby, {record.Successor ?? record.Peer}.");
        }

        if (update.Include.Except(record.Excluded).Except(context.Node.Stores.Select(store => store.Name))
            .FirstOrDefault() is { } unknown)
        {
            throw new LinkException(LinkError.NotFound, $"'{unknown}' is not excluded. See 'standby status'.");
        }

        ClusterAddress? peer = update.Peer is { } moved ? moved with { ClusterId = record.Peer!.ClusterId } : null;
        if (peer is not null)
        {
            await contact.CallAsync(peer, new(StandbyCall.Heartbeat), cancellationToken).ConfigureAwait(false);
        }

        LinkArbiter? third = update.Arbiter is { } given
            ? await arbiter.ResolveAsync(given, record.Peer!.ClusterId, cancellationToken).ConfigureAwait(false)
            : null;
        await context.ChangeAsync(Updated, cancellationToken).ConfigureAwait(false);
        await TryTellAsync(context.Record, StandbyCall.Heartbeat, cancellationToken).ConfigureAwait(false);

        StandbyRecord Updated(StandbyRecord now)
        {
            if ((now.Role, now.Pair) != (record.Role, record.Pair))
            {
                throw StandbyChecks.Changed();
            }

            string[] excluded =
                [.. now.Excluded.Except(update.Include).Union(update.Exclude).Order(StringComparer.Ordinal)];
            StandbyRecord next = now with
            {
                Peer = peer ?? now.Peer,
                Excluded = excluded,
                ExclusionsVersion = now.ExclusionsVersion + (excluded.SequenceEqual(now.Excluded) ? 0 : 1),
            };
            return changesTerms ? StandbyRules.WithTerms(next, NextTerms(now, third)) : next;
        }
    }

    /// <summary>Ends the pair here, and returns a warning if the other cluster still has it.</summary>
    public async Task<string?> DeleteAsync(
        StandbyRecord record, bool isPeerStopped, CancellationToken cancellationToken)
    {
        if (!record.IsPaired)
        {
            return record.IsDeleted ? null : throw StandbyArguments.NoPeer();
        }

        string? failure = record.IsFollower || record.IsStranger ? null
            : await TryTellAsync(record, StandbyCall.Leave, cancellationToken).ConfigureAwait(false);
        if (failure is not null && record.Terms.Arbiter is not null && !isPeerStopped
            && !(record.IsSource && await pairing.ReleaseAsync(record, cancellationToken).ConfigureAwait(false)))
        {
            throw StandbyChecks.WrongState(
                $"Both clusters could accept writes, because the other one cannot be told. {failure} "
                + (record.IsSource ? "" : "Run 'standby failover --force' first. ")
                + "If you have made sure that it is stopped, add "
                + (record.IsSource ? "--standby-is-stopped." : "--primary-is-stopped."));
        }

        await context.ChangeAsync(now => now.IsPaired ? Deleted(now) : now, cancellationToken).ConfigureAwait(false);
        return failure is not null
            ? $"{record.Peer} may still take this cluster for its peer. Run 'standby delete' there."
            : record.IsSource ? $"{record.Peer} keeps a read-only copy. To write it, run 'standby delete' there."
            : null;
    }

    /// <summary>Acts on the other cluster's deletion. A standby only gives up its arbiter, and stays read-only.
    /// </summary>
    public async Task LeftAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (context.Record is { IsSource: true, Terms.Arbiter: not null } record
            && StandbyRules.IsPeer(record, request))
        {
            await pairing.ReleaseAsync(record, cancellationToken).ConfigureAwait(false);
        }

        await context.ChangeAsync(
            now => !StandbyRules.IsPeer(now, request) || now.IsFollower ? now
                : now.IsSource ? Deleted(now)
                : now.Terms.Arbiter is null ? now
                : StandbyRules.WithTerms(now, NextTerms(now, null)),
            cancellationToken).ConfigureAwait(false);
    }

    private StandbyTerms NextTerms(StandbyRecord record, LinkArbiter? third) =>
        new(record.Terms.Number + 1, context.NextRandom(), third);

    // A primary keeps its pair, by which it still fences a predecessor. A detached standby succeeds nobody.
    private StandbyRecord Deleted(StandbyRecord record) => StandbyRules.WithTerms(record, NextTerms(record, null)) with
    {
        Pair = record.IsSource ? record.Pair : context.NextRandom(),
        Role = GeoRole.Primary,
        IsDeleted = true,
        IsStranger = false,
        IsFailingBack = false,
        Attempt = 0,
        Abandoned = Math.Max(record.Abandoned, record.Attempt),
        Awaited = [],
        Gaps = [],
    };

    // Returns why the other cluster could not be reached.
    private async Task<string?> TryTellAsync(StandbyRecord record, StandbyCall call, CancellationToken token)
    {
        try
        {
            if (record.IsPaired)
            {
                await contact.CallAsync(record.Peer!, new(call), token).ConfigureAwait(false);
            }

            return null;
        }
        catch (LinkException error)
        {
            return error.Message;
        }
    }
}
