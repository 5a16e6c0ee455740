using System.Runtime.ExceptionServices;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Geo;

/// <summary>Manages the active-passive links of a partitioned store or log in one cluster. Thread-safe.</summary>
/// <remarks>Each partition has its own link, role and epoch. A change is tried in every partition and returns their
/// results in order, or throws <see cref="PartitionedLinkException"/> with them if any failed. Nothing is rolled back:
/// repeat the call to finish.</remarks>
public sealed class PartitionedLinks
{
    private const int MaxParallelCalls = 32;

    internal PartitionedLinks(string name, int count, Func<string, GroupLinks> open) =>
        (Name, Partitions) = (name, [.. PartitionName.GroupsOf(name, count).Select(open)]);

    private delegate Task<PartitionLinkResult> Operation(GroupLinks partition, CancellationToken token);

    /// <summary>Gets the name of the store or log.</summary>
    public string Name { get; }

    /// <summary>Gets the links of each partition, for example to read or delete its divergence reports.</summary>
    public IReadOnlyList<GroupLinks> Partitions { get; }

    /// <summary>Gets each partition's status. One that cannot be reached has an error instead.</summary>
    public async Task<IReadOnlyList<PartitionLinkResult>> GetStatusAsync(
        CancellationToken cancellationToken = default) => await RunAsync(
            async (part, token) => new() { Status = await part.GetStatusAsync(token).ConfigureAwait(false) },
            cancellationToken).ConfigureAwait(false);

    /// <summary>Makes every partition a standby of the same partition in the source. All are checked first.</summary>
    /// <exception cref="LinkException">A partition has data, the source has another number of partitions, or the link
    /// has an arbiter. Nothing was changed.</exception>
    /// <exception cref="QuorumUnavailableException">A partition could not be checked. Nothing was changed.</exception>
    public async Task<IReadOnlyList<PartitionLinkResult>> CreateAsync(
        LinkDefinition link, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(link);
        LinkArguments.Validate(link);

        // Otherwise a call to the wrong cluster would make its empty partitions read-only.
        PartitionLinkResult[] checks =
            await RunAsync((part, token) => DoneAsync(part.CheckCreateAsync(link, token)), cancellationToken)
                .ConfigureAwait(false);
        if (Array.Find(checks, check => check.Error is not null) is { Error: { } refusal })
        {
            ExceptionDispatchInfo.Throw(refusal);
        }

        return await ChangeAsync(
            async (part, token) => new()
            {
                Report = await part.CreateWithReportAsync(link, token).ConfigureAwait(false),
            },
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Changes the link's addresses or primary, as <see cref="GroupLinks.UpdateAsync"/> does.</summary>
    public Task<IReadOnlyList<PartitionLinkResult>> UpdateAsync(
        LinkUpdate update, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        LinkArguments.Validate(update);
        return ChangeAsync(
            async (part, token) =>
            {
                var (report, warning) = await part.UpdateWithWarningAsync(update, token).ConfigureAwait(false);
                return new() { Report = report, Warning = warning };
            },
            cancellationToken);
    }

    /// <summary>Stops copying. Call it on either cluster.</summary>
    public Task<IReadOnlyList<PartitionLinkResult>> PauseAsync(
        string link, CancellationToken cancellationToken = default) =>
        ChangeAsync((part, token) => DoneAsync(part.PauseAsync(link, token)), cancellationToken);

    /// <inheritdoc cref="GroupLinks.ResumeAsync"/>
    public Task<IReadOnlyList<PartitionLinkResult>> ResumeAsync(
        string link, CancellationToken cancellationToken = default) =>
        ChangeAsync((part, token) => DoneAsync(part.ResumeAsync(link, token)), cancellationToken);

    /// <inheritdoc cref="GroupLinks.SwitchoverAsync"/>
    public Task<IReadOnlyList<PartitionLinkResult>> SwitchoverAsync(
        string link, CancellationToken cancellationToken = default) =>
        ChangeAsync(
            async (part, token) => new() { Promotion = await part.SwitchoverAsync(link, token).ConfigureAwait(false) },
            cancellationToken);

    /// <inheritdoc cref="GroupLinks.FailoverAsync"/>
    public Task<IReadOnlyList<PartitionLinkResult>> FailoverAsync(
        string link, CancellationToken cancellationToken = default) =>
        ChangeAsync(
            async (part, token) => new() { Promotion = await part.FailoverAsync(link, token).ConfigureAwait(false) },
            cancellationToken);

    /// <summary>Makes former primaries standbys, as <see cref="GroupLinks.FailbackAsync"/> does.</summary>
    public Task<IReadOnlyList<PartitionLinkResult>> FailbackAsync(
        string link, CancellationToken cancellationToken = default) =>
        ChangeAsync(
            async (part, token) => new() { Report = await part.FailbackAsync(link, token).ConfigureAwait(false) },
            cancellationToken);

    /// <summary>Raises the epoch of fencing tokens, as <see cref="GroupLinks.RaiseEpochAsync"/> does.</summary>
    public Task<IReadOnlyList<PartitionLinkResult>> RaiseEpochAsync(
        int epoch, CancellationToken cancellationToken = default) =>
        ChangeAsync((part, token) => DoneAsync(part.RaiseEpochAsync(epoch, token)), cancellationToken);

    /// <summary>Removes a link from the partitions that still have it; see <see cref="GroupLinks.DeleteAsync"/>.
    /// </summary>
    /// <exception cref="LinkException">No partition has the link.</exception>
    public async Task<IReadOnlyList<PartitionLinkResult>> DeleteAsync(
        string link, CancellationToken cancellationToken = default)
    {
        PartitionLinkResult[] results = await RunAsync(
            async (part, end) => new() { Warning = await part.DeleteWithWarningAsync(link, end).ConfigureAwait(false) },
            cancellationToken).ConfigureAwait(false);
        return Array.TrueForAll(results, IsGone)
            ? throw new LinkException(LinkError.NotFound, $"No partition of '{Name}' has a link '{link}' here.")
            : RequireAll(Array.ConvertAll(results, result => IsGone(result) ? result with { Error = null } : result));

        static bool IsGone(PartitionLinkResult result) => result.Error is LinkException { Error: LinkError.NotFound };
    }

    internal static async Task<PartitionedLinks> OpenAsync(
        string name, Task<int?> count, Func<string, GroupLinks> open) => await count.ConfigureAwait(false) is int known
            ? new(name, known, open)
            : throw new GroupNotFoundException(
                name, $"There is no partitioned store or log '{name}'. For other groups, use Links.");

    /// <summary>Fails over each partition whose fencing epoch could be raised first.</summary>
    internal Task<IReadOnlyList<PartitionLinkResult>> FailoverInEpochAsync(string link, int epoch) => ChangeAsync(
        async (part, token) =>
        {
            await part.RaiseEpochAsync(epoch, token).ConfigureAwait(false);
            return new() { Promotion = await part.FailoverAsync(link, token).ConfigureAwait(false) };
        },
        CancellationToken.None);

    /// <exception cref="PartitionedLinkException">A result has an error.</exception>
    internal IReadOnlyList<PartitionLinkResult> RequireAll(IReadOnlyList<PartitionLinkResult> results) =>
        results.Where(result => result.Error is not null).ToList() is [{ Error: { } error } first, ..] failed
            ? throw new PartitionedLinkException(
                $"The operation failed in {failed.Count} of {results.Count} partitions of '{Name}'. Remove the cause "
                + $"and repeat it. Partition {first.Partition}: {error.Message}",
                error, results)
            : results;

    private static async Task<PartitionLinkResult> DoneAsync(Task work)
    {
        await work.ConfigureAwait(false);
        return new();
    }

    private async Task<IReadOnlyList<PartitionLinkResult>> ChangeAsync(Operation operation, CancellationToken token) =>
        RequireAll(await RunAsync(operation, token).ConfigureAwait(false));

    private async Task<PartitionLinkResult[]> RunAsync(Operation operation, CancellationToken token)
    {
        var results = new PartitionLinkResult[Partitions.Count];
        ParallelOptions limits = new() { MaxDegreeOfParallelism = MaxParallelCalls, CancellationToken = token };
        await Parallel.ForAsync(0, results.Length, limits, async (index, end) =>
        {
            try
            {
                PartitionLinkResult result = await operation(Partitions[index], end).ConfigureAwait(false);
                results[index] = result with { Partition = index };
            }
            catch (Exception error)
                when (error is ReplicationException or (ArgumentException and not ArgumentNullException))
            {
                results[index] = new() { Partition = index, Error = error };
            }
        }).ConfigureAwait(false);
        return results;
    }
}
