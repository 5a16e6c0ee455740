using Replication.Federation.Planning;

namespace Replication.Federation.Routing;

/// <summary>What a probe found in one mount.</summary>
/// <param name="Mount">The mount.</param>
/// <param name="IsReadable">Whether a source served the mount's own level.</param>
/// <param name="Problems">What is wrong with it or any of its sources.</param>
internal sealed record MountHealth(Mount Mount, bool IsReadable, IReadOnlyList<string> Problems);

/// <summary>Reads one key from every mount and source, and discards it. Thread-safe.</summary>
/// <remarks>The results of past reads would not do: a source that gets no reads never shows that it has recovered.
/// </remarks>
internal sealed class MountProbe(Router router, Mount[] mounts)
{
    public Task<MountHealth[]> RunAsync(CancellationToken token) =>
        Task.WhenAll(mounts.Select(mount => ProbeAsync(mount, token)));

    private async Task<MountHealth> ProbeAsync(Mount mount, CancellationToken token)
    {
        byte[] key = [.. mount.Range.From.Span, (byte)'0'];
        MountRead read = new(
            mount, KeyRange.Key(key), new(mount.ToSource(key), null, null), new(Partial: PartialResults.AllowAny));

        // Residency rules apply to probes too.
        IsolatedSource[] permitted = [.. mount.Sources.Where(source => router.IsPermitted(read, source))];
        if (permitted.Length == 0)
        {
            return new(mount, IsReadable: true, []);
        }

        Task<string?[]> sources = Task.WhenAll(permitted.Select(source => ProbeAsync(source, read.Request, token)));
        CoverageEntry entry = (await router.ReadAsync(read, token).ConfigureAwait(false)).Coverage;
        string[] problems = [.. (await sources.ConfigureAwait(false)).OfType<string>()];
        return entry.Status is CoverageStatus.Missing or CoverageStatus.TimedOut
            ? new(mount, IsReadable: false, [$"Mount '{mount.Prefix}' cannot be read: {entry.Reason}."])
            : new(mount, IsReadable: true, problems);
    }

    private static async Task<string?> ProbeAsync(IsolatedSource source, SourceRequest request, CancellationToken token)
    {
        if (source.Source is WatchCache cache)
        {
            return await cache.CheckAsync(token).ConfigureAwait(false) is [var problem, ..]
                ? $"Source '{source.Name}': {problem}"
                : null;
        }

        if (source.Source.Capabilities.LevelFor(ReadLevel.Eventual) is not { } weakest)
        {
            return null;
        }

        Attempt attempt =
            await source.ReadAsync(request, ReadConsistency.Eventual.At(weakest), token).ConfigureAwait(false);
        return attempt.Status is CoverageStatus.Missing or CoverageStatus.TimedOut
            ? $"Source '{source.Name}': {attempt.Reason}."
            : null;
    }
}
