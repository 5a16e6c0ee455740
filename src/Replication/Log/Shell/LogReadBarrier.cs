using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Log.Machine;

namespace Replication.Log.Shell;

/// <summary>Decides when this node may serve a read of a log. Thread-safe.</summary>
internal sealed class LogReadBarrier(GroupClient group, LogStateMachine machine, LinkedGroup? links)
{
    public async ValueTask MeetAsync(ReadConsistency level, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        group.ThrowIfUnreadable();
        await RequireRestoredAsync(cancellationToken).ConfigureAwait(false);
        if (!level.NeedsQuorumOutsideStore())
        {
            if (group.Presence is { IsBlank: true })
            {
                await CatchUpAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            }

            return;
        }

        if (level.Level == ReadLevel.BoundedStaleness && machine.PublishedHead is { IsPrimary: false })
        {
            await MeetOnStandbyAsync(level.MaxStaleness, cancellationToken).ConfigureAwait(false);
            return;
        }

        await CatchUpAsync(level.Level == ReadLevel.LeaseLinearizable, cancellationToken).ConfigureAwait(false);
        if (level.Level == ReadLevel.BoundedStaleness && machine.PublishedHead is { IsPrimary: false })
        {
            // The role changed during the wait.
            await MeetOnStandbyAsync(level.MaxStaleness, cancellationToken).ConfigureAwait(false);
        }
        else if (machine.PublishedHead is { } head)
        {
            links?.RequirePrimary(head);
        }
    }

    /// <summary>Waits until this node has applied everything that its own cluster has committed so far.</summary>
    public async ValueTask CatchUpAsync(bool mayUseLease, CancellationToken cancellationToken)
    {
        group.ThrowIfUnreadable();
        await group.ReadIndexForManyAsync(mayUseLease, cancellationToken).ConfigureAwait(false);
        await group.LeaveStepAsync();
    }

    /// <summary>Refuses an unfinished restored copy. It catches up first, because only this node may lag.</summary>
    public async ValueTask RequireRestoredAsync(CancellationToken cancellationToken)
    {
        if (machine.Guard is { IsRestoring: true })
        {
            await CatchUpAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        }

        machine.Guard?.RequireRestored(group.Name);
    }

    /// <summary>Refuses a standby without its first copy, which would look like an empty log.</summary>
    public void RequireData()
    {
        if (machine.PublishedHead is { HasData: false, Geo.Source: { } link })
        {
            throw new KeyValueStoreException(
                StoreError.NotReplicated,
                $"Log '{group.Name}': this standby is still making its first copy. Read from {link.Peer} instead.");
        }
    }

    private async ValueTask MeetOnStandbyAsync(TimeSpan bound, CancellationToken cancellationToken)
    {
        RequireData();
        if (links!.Staleness <= bound)
        {
            return;
        }

        try
        {
            await links.CatchUpWithPrimaryAsync(default, cancellationToken).ConfigureAwait(false);
            await group.LeaveStepAsync();
        }
        catch (QuorumUnavailableException error)
        {
            TimeSpan? staleness = links.Staleness;
            string message = $"{error.Message} Its staleness is "
                + (staleness is { } known ? $"up to {(long)known.TotalMilliseconds + 1} ms" : "unknown")
                + $"; the read allows {(long)bound.TotalMilliseconds} ms. Read from the primary, or at a weaker level.";
            throw new KeyValueStoreException(StoreError.TooStale, message) { Staleness = staleness };
        }
    }
}
