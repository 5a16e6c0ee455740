using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Storage.Engine.Snapshots;
using static Replication.Grpc.Api.V1.HashDataResponse.Types;

namespace Replication.Grpc.Doctor;

/// <summary>Compares the replicas of a group page by page. All replicas hash a page at the same log position, and each
/// page has its own position, so no node keeps an old state for long.</summary>
internal sealed class DataComparer(string group, TimeProvider time)
{
    private const int MaxAttempts = 5;

    // Each of these attempts waits for the pin's whole timeout.
    private const int MaxAttemptsBehind = 2;

    private static readonly TimeSpan QuickPage = TimeSpan.FromMilliseconds(500);

    // A page must be hashed within the pin's lifetime, even if each value takes a read from a slow disk.
    private int _pageKeys = 1024;

    // The entries of a store's indexes follow its keys.
    private bool _isInIndexes;

    /// <summary>Compares all pages. A replica that fails, or differs from the majority, takes no further part.
    /// </summary>
    public async Task<DataComparison> CompareAsync(IReadOnlyList<ReplicaHasher> replicas)
    {
        List<ReplicaHasher> active = [.. replicas];
        List<PageMismatch> mismatches = [];
        (ByteString from, long keys, bool isComplete) = (ByteString.Empty, 0, false);
        while (!isComplete && await HashPageAsync(from, active).ConfigureAwait(false) is var (position, pages))
        {
            PageVariant[] variants =
            [
                .. pages.GroupBy(page => (page.Response.Hash, page.Response.Next))
                    .Select(same => new PageVariant([.. same.Select(page => page.Node)], same.First().Response))
                    .OrderByDescending(variant => variant.Nodes.Count),
            ];
            if (variants.Length > 1)
            {
                mismatches.Add(new(position, from, variants) { IsInIndexes = _isInIndexes });
                active.RemoveAll(replica => mismatches[^1].Suspects.Contains(replica.Node));
            }

            (from, keys) = (variants[0].Page.Next, keys + (_isInIndexes ? 0 : variants[0].Page.Keys));
            isComplete = from.IsEmpty && (_isInIndexes || !pages.Any(page => page.Response.HasIndexEntries));
            _isInIndexes |= from.IsEmpty;
        }

        int[] equal = isComplete ? [.. active.Select(replica => replica.Node)] : [];
        Dictionary<int, string> damaged =
            replicas.Where(replica => replica.IsDamaged).ToDictionary(replica => replica.Node, r => r.Failure!);
        HashSet<int> decided = [.. equal, .. damaged.Keys, .. mismatches.SelectMany(mismatch => mismatch.Suspects)];
        return new(group, equal, keys, mismatches, damaged, replicas.Where(replica => !decided.Contains(replica.Node))
            .ToDictionary(replica => replica.Node, replica => replica.Failure ?? "No other replica was available."));
    }

    // Returns null once fewer than two replicas are left.
    private async Task<(DataPosition, (int Node, HashDataResponse Response)[])?> HashPageAsync(
        ByteString from, List<ReplicaHasher> active)
    {
        for (int attempt = 1; active.Count > 1; attempt++)
        {
            var pins = await AskAsync(active, new() { Group = group }).ConfigureAwait(false);
            if (active.Count < 2)
            {
                break;
            }

            // No replica was past the latest pin when it took its own, so each can still read that state.
            DataPosition position = pins.Select(pin => pin.Response.Position).MaxBy(pinned => pinned.LogTime)!;
            long start = time.GetTimestamp();
            HashDataRequest request = new() { Group = group, From = from, Position = position, MaxKeys = _pageKeys };
            request.IndexEntries = _isInIndexes;
            var pages = await AskAsync(active, request).ConfigureAwait(false);
            _pageKeys = pages.Any(page => page.Response.Outcome == Outcome.Expired) ? Math.Max(1, _pageKeys / 4)
                : time.GetElapsedTime(start) < QuickPage ? Math.Min(DataPin.MaxPageKeys, 2 * _pageKeys)
                : _pageKeys;
            foreach ((int node, HashDataResponse page) in pages)
            {
                active.Find(replica => replica.Node == node)!.Failure = page.Outcome switch
                {
                    Outcome.Hashed => null,
                    Outcome.Behind when attempt >= MaxAttemptsBehind => $"It did not reach entry {position.Index}.",
                    _ when attempt >= MaxAttempts => "It could not hold one state long enough. Retry later.",
                    _ => null,
                };
            }

            active.RemoveAll(replica => replica.Failure is not null);
            pages = Array.FindAll(pages, page => page.Response.Outcome == Outcome.Hashed);
            if (pages.Length > 1 && pages.Length == active.Count)
            {
                return (position, pages);
            }
        }

        return null;
    }

    private static async Task<(int Node, HashDataResponse Response)[]> AskAsync(
        List<ReplicaHasher> active, HashDataRequest request)
    {
        HashDataResponse?[] responses =
            await Task.WhenAll(active.Select(replica => replica.AskAsync(request))).ConfigureAwait(false);
        (int, HashDataResponse)[] received =
            [.. active.Zip(responses).Where(pair => pair.Second is not null).Select(p => (p.First.Node, p.Second!))];
        active.RemoveAll(replica => replica.Failure is not null);
        return received;
    }
}

/// <summary>The result of comparing one group.</summary>
/// <param name="Group">Its name.</param>
/// <param name="Equal">The nodes that agree on every page: none, or at least two.</param>
/// <param name="Keys">How many keys were compared.</param>
/// <param name="Mismatches">The first page on which each of the other replicas differs.</param>
/// <param name="Damaged">The error of each node that cannot read its own data.</param>
/// <param name="Failures">Why nodes could not be compared.</param>
internal sealed record DataComparison(
    string Group, IReadOnlyList<int> Equal, long Keys, IReadOnlyList<PageMismatch> Mismatches,
    IReadOnlyDictionary<int, string> Damaged, IReadOnlyDictionary<int, string> Failures);

/// <summary>A page on which replicas differ. The most common variant is first.</summary>
internal sealed record PageMismatch(DataPosition Position, ByteString From, IReadOnlyList<PageVariant> Variants)
{
    /// <summary>Gets whether the page has index entries, whose keys contain values and must not be shown.</summary>
    public bool IsInIndexes { get; init; }

    public bool HasMajority => 2 * Variants[0].Nodes.Count > Variants.Sum(variant => variant.Nodes.Count);

    /// <summary>Gets the nodes outside the majority.</summary>
    public IEnumerable<int> Suspects => Variants.Skip(HasMajority ? 1 : 0).SelectMany(variant => variant.Nodes).Order();
}

internal sealed record PageVariant(IReadOnlyList<int> Nodes, HashDataResponse Page);
