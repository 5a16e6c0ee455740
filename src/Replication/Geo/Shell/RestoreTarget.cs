using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Geo.Shell;

/// <summary>Fills a restored copy as a link seeds a standby, and then promotes it. The progress is replicated, so any
/// node can run any step.</summary>
internal sealed class RestoreTarget(LinkedReplica replica)
{
    public async ValueTask<RestoreStatus> RunAsync(RestoreStep step, CancellationToken cancellationToken)
    {
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        GroupHead head = replica.Head!;
        if (!head.Has(Feature.IndexRules) && ShippedIndexes.HasVersion2(step.Seed?.At.Indexes))
        {
            return new(RestorePhase.Loading)
            {
                Problem = "The backup has indexes that need release 0.6. Finish the upgrade, and remove HoldUpgrade.",
            };
        }

        RestoreStatus status = StatusOf(head);
        if (status.Phase == RestorePhase.Open && RecoveryTerms.FollowsReplacement(replica.Group.Status.Raft.LastLogId))
        {
            return new(RestorePhase.Replaced);
        }

        CopyPipeline pipeline = new(replica, head);
        try
        {
            if (status.Phase == RestorePhase.Loading && step.Seed is { } seed
                && status.Next.Span.SequenceEqual(step.From.Span))
            {
                await pipeline.SendAsync(
                    pipeline.Command(LinkStep.Stage) with { Payload = step.Page },
                    pipeline.Progress with { Seed = seed }).ConfigureAwait(false);
            }
            else if (status.Phase == RestorePhase.Loaded && step.Opens)
            {
                await OpenAsync(pipeline).ConfigureAwait(false);
            }

            await pipeline.DrainAsync().ConfigureAwait(false);
        }
        catch (LinkException error)
        {
            return status with { Problem = error.Message };
        }

        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        return StatusOf(replica.Head!);
    }

    private async Task OpenAsync(CopyPipeline pipeline)
    {
        if (pipeline.Progress.Seed is { At: var position })
        {
            await pipeline.SendAsync(
                pipeline.Command(LinkStep.Switch) with { Position = position },
                CopyProgress.None with { Closed = Math.Max(1, position.Closed) }).ConfigureAwait(false);
        }

        // The switch leaves the empty log's bounds in the staging key space.
        await pipeline.SendAsync(pipeline.Command(LinkStep.ClearStaged)).ConfigureAwait(false);
        await pipeline.SendAsync(
            pipeline.Command(LinkStep.Promote) with { Number = replica.NextRandom() }, CopyProgress.None)
            .ConfigureAwait(false);
    }

    private static RestoreStatus StatusOf(GroupHead head) => head switch
    {
        { Geo.IsRestoring: false } => new(RestorePhase.Open),
        { Progress.Seed.Next: { } next } => new(RestorePhase.Loading, next),
        { Progress: { Seed: null, Closed: 0 } } => new(RestorePhase.Loading),
        _ => new(RestorePhase.Loaded),
    };
}
