using System.Runtime.CompilerServices;
using Replication.Cluster.Standby;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Geo;

/// <summary>Manages a cluster's standby, or the cluster as a standby, embedded or remote. Thread-safe.</summary>
/// <remarks>Methods throw <see cref="LinkException"/>, or <see cref="QuorumUnavailableException"/> if this cluster has
/// no majority. Each can be repeated after a failure. Canceling ends only the wait: what was decided finishes.
/// </remarks>
public sealed class StandbyCluster
{
    private readonly Func<string, GroupLinks> _links;
    private readonly Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask<ReadOnlyMemory<byte>>> _call;

    internal StandbyCluster(
        Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask<ReadOnlyMemory<byte>>> call,
        Func<string, GroupLinks> links) => (_call, _links) = (call, links);

    /// <summary>Makes this cluster the standby of another. It then copies every store and log in the background,
    /// including later ones, and adopts the links that the two clusters have.</summary>
    /// <returns>The reports of what <see cref="StandbyDefinition.DiscardDivergentWrites"/> discarded.</returns>
    public async Task<IReadOnlyList<GroupDivergence>> CreateAsync(
        StandbyDefinition standby, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(standby);
        StandbyArguments.Validate(standby);
        StandbyMessage request = new(StandbyCall.Create) { Definition = standby };
        return (await FinishAsync(request, cancellationToken).ConfigureAwait(false)).Reports ?? [];
    }

    /// <summary>States that this is the first start of both regions, so that an empty cluster whose settings name it
    /// as the primary stops waiting for the other one.</summary>
    public Task ConfirmFirstStartAsync(CancellationToken cancellationToken = default) =>
        FinishAsync(new(StandbyCall.FirstStart), cancellationToken);

    /// <summary>Gets this cluster's view. It needs neither a majority nor the other cluster. On a standby, it also
    /// shows what a failover would keep.</summary>
    public async Task<StandbyStatus> GetStatusAsync(CancellationToken cancellationToken = default) =>
        (await FinishAsync(new(StandbyCall.Status), cancellationToken).ConfigureAwait(false)).Status!;

    /// <summary>Compares each copied group in both clusters, page by page and at equal revisions, while they serve.
    /// A group that is not excluded and has no copy has a problem instead.</summary>
    public async IAsyncEnumerable<GroupComparison> VerifyAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        StandbyStatus status = await GetStatusAsync(cancellationToken).ConfigureAwait(false);
        if (status.Peer is null)
        {
            throw StandbyArguments.NoPeer();
        }

        // A cluster hears of a finished copy only with the next report of the other one.
        for (int polls = 0; polls < 20 && status.Groups.Any(MayBeCopied); polls++)
        {
            await Task.Delay(250, cancellationToken).ConfigureAwait(false);
            status = await GetStatusAsync(cancellationToken).ConfigureAwait(false);
        }

        static bool MayBeCopied(GroupCopy group) => group.State is CopyState.Copying or CopyState.Unknown;

        foreach (GroupCopy group in status.Groups.Where(group => group.State != CopyState.Excluded))
        {
            yield return group.State == CopyState.Copied
                ? await CompareAsync(group.Name, cancellationToken).ConfigureAwait(false)
                : new(group.Name, 0, group.Problem ?? "It has no complete copy yet.");
        }
    }

    /// <summary>Changes the exclusions, the arbiter or the other cluster's addresses. Change the arbiter on the
    /// standby. A cluster without a standby takes exclusions, which the doctor then accepts.</summary>
    public Task UpdateAsync(StandbyUpdate update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        StandbyArguments.Validate(update);
        return FinishAsync(new(StandbyCall.Update) { Update = update }, cancellationToken);
    }

    /// <summary>Stops all copying. A standby keeps its data and becomes writable.</summary>
    /// <param name="isPeerStopped">Whether to go ahead if there is an arbiter and the other cluster cannot be told.
    /// <b>This gives up the guarantee of one primary.</b></param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>What is left to do in the other cluster; null if nothing is.</returns>
    public async Task<string?> DeleteAsync(bool isPeerStopped = false, CancellationToken cancellationToken = default) =>
        (await FinishAsync(new(StandbyCall.Delete) { IsPeerStopped = isPeerStopped }, cancellationToken)
            .ConfigureAwait(false)).Warning;

    /// <summary>Makes this standby the primary without losing a write, and the primary its standby. It is refused
    /// while a group that is not excluded has no copy. Does nothing on a primary.</summary>
    /// <remarks>It returns once the former primary's groups copy from this cluster. If none of them has started to
    /// for about 10 s, it returns all the same, and the status shows what is missing.</remarks>
    public async Task<ClusterPromotion> SwitchoverAsync(CancellationToken cancellationToken = default) =>
        (await FinishAsync(new(StandbyCall.Switchover), cancellationToken).ConfigureAwait(false)).Promotion!;

    /// <summary>Makes this cluster the primary without the other one. Each group keeps a prefix of its history, and
    /// there is no common cut across groups. Does nothing on a primary that accepts writes.</summary>
    public async Task<ClusterPromotion> FailoverAsync(
        FailoverOptions? options = null, CancellationToken cancellationToken = default)
    {
        StandbyMessage request = new(StandbyCall.Failover)
        {
            IsForced = options is { Force: true } or { IsPrimaryStopped: true },
            IsPeerStopped = options is { IsPrimaryStopped: true },
        };
        return (await FinishAsync(request, cancellationToken).ConfigureAwait(false)).Promotion!;
    }

    /// <summary>Makes this former primary the standby, and waits until it is one. Its lost writes are saved in reports
    /// and then discarded. It also fills the groups that the new primary never got. On a standby, it does the same for
    /// groups that have stopped copying.</summary>
    /// <returns>The groups that lost writes.</returns>
    public async Task<IReadOnlyList<GroupDivergence>> FailbackAsync(CancellationToken cancellationToken = default) =>
        (await FinishAsync(new(StandbyCall.Failback), cancellationToken).ConfigureAwait(false)).Reports ?? [];

    /// <summary>Opens a kept copy as a writable store or log of this cluster. Its name is then excluded, until
    /// <see cref="StandbyUpdate.Include"/> names it.</summary>
    /// <param name="keptCopy">The <see cref="KeptCopy.Name"/>.</param>
    /// <param name="name">A name that neither cluster uses.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task RestoreAsync(string keptCopy, string name, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keptCopy);
        ArgumentNullException.ThrowIfNull(name);
        StandbyArguments.ValidateNames([keptCopy, name]);
        return FinishAsync(new(StandbyCall.Restore) { Names = [keptCopy, name] }, cancellationToken);
    }

    /// <summary>Lets a store or log that had no complete copy at a failover start empty on this primary. Of a
    /// partitioned one, only such partitions are emptied. A later failback reports the former data.</summary>
    public async Task EmptyAsync(string name, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        StandbyStatus status = await GetStatusAsync(cancellationToken).ConfigureAwait(false);
        GroupCopy[] groups = [.. status.Groups.Where(group => PartitionName.StoreOf(group.Name) == name)];
        if (groups is [])
        {
            throw new LinkException(LinkError.NotFound, $"This cluster has no '{name}'. See 'standby status'.");
        }

        foreach (GroupCopy group in groups)
        {
            await _links(group.Name).CallAsync(new(LinkCall.Empty, ""), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Fails back like <see cref="FailbackAsync"/>. If some groups make no progress, it returns the reports
    /// of the others together with the error.</summary>
    internal async Task<(IReadOnlyList<GroupDivergence> Reports, LinkException? Error)> TryFailbackAsync()
    {
        StandbyMessage reply = await ExchangeAsync(new(StandbyCall.Failback), default).ConfigureAwait(false);
        LinkException? error = reply.ToException();
        return reply.Reports is null && error is not null ? throw error : (reply.Reports ?? [], error);
    }

    private async Task<GroupComparison> CompareAsync(string group, CancellationToken cancellationToken)
    {
        long items = 0;
        try
        {
            GroupLinks links = _links(group);
            for (PageDigest page = new([]); page.Next is { } start; items += page.Items)
            {
                LinkMessage request = new(LinkCall.Verify, "") { Digest = new(start) };
                LinkMessage reply = await links.CallAsync(request, cancellationToken).ConfigureAwait(false);
                if (reply.Warning is { } difference)
                {
                    return new(group, items, difference) { Differs = true };
                }

                page = reply.Digest!;
            }

            return new(group, items, null);
        }
        catch (Exception error) when (error is ReplicationException or ArgumentException)
        {
            return new(group, items, error.Message);
        }
    }

    private async Task<StandbyMessage> FinishAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        StandbyMessage reply = await ExchangeAsync(request, cancellationToken).ConfigureAwait(false);
        return reply.ToException() is { } error ? throw error : reply;
    }

    // A server replies within seconds. If the work goes on, its reply is the request that waits for it.
    private async Task<StandbyMessage> ExchangeAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        do
        {
            request = StandbyMessage.Decode(await _call(request.Encode(), cancellationToken).ConfigureAwait(false));
        }
        while (request.Call != StandbyCall.Reply);

        return request;
    }
}
