using System.IO.Hashing;
using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Compares one page of a group in both clusters, at a revision that both have.</summary>
internal static class CopyComparison
{
    private const int PageBytes = 4 << 20;

    /// <summary>Compares the page that starts at some bytes. A difference is the reply's warning.</summary>
    public static async Task<LinkMessage> CompareAsync(
        LinkedReplica replica, LinkContacts contacts, byte[] start, CancellationToken cancellationToken)
    {
        Link link = replica.State.ManagedLink
            ?? throw new LinkException(LinkError.NotFound, $"'{replica.Group.Name}' has no copy to compare.");
        LinkPosition theirs = (await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false)).Position;
        GroupHead head = replica.Head!;
        long revision = Math.Min(head.Revision, theirs.Revision);
        if (head.FirstKept is long first)
        {
            // The ends of a log are trimmed at different times.
            start = replica.Data.SkipTo(start, Math.Min(Math.Max(first, theirs.FirstKept ?? 0), revision + 1));
        }

        PageDigest own = Digest(replica, new(start) { Revision = revision });
        LinkMessage request = new(LinkCall.Digest, link.Name) { Digest = new(start) { Revision = revision } };
        PageDigest other = (await contacts.CallAsync(link, request, cancellationToken).ConfigureAwait(false)).Digest!;
        return LinkMessage.Reply with
        {
            Digest = own,
            Warning = (own.Hash, own.Items) == (other.Hash, other.Items) ? null
                : $"The copies differ at revision {revision}, in a page of {own.Items} items here and {other.Items} "
                    + "there. Run 'replication doctor --verify' on both clusters.",
        };
    }

    public static PageDigest Digest(LinkedReplica replica, PageDigest request)
    {
        (List<ShippedChange> page, byte[]? next) = replica.Read((state, head) =>
            request is { Next: { } start, Revision: >= 0 } && head.HasData && request.Revision <= head.Revision
                ? replica.Data.ReadSnapshot(state, request.Revision, [], start, PageBytes)
                : null)
            ?? throw new LinkException(
                LinkError.Compacted,
                $"Cluster {replica.Environment.ClusterId} does not have '{replica.Group.Name}' at revision "
                + $"{request.Revision}. Repeat the comparison when the lag is lower.");

        // A lease's term is not part of a key's revision.
        ReadOnlyMemory<byte> bytes = ShippedChange.Encode(page.ConvertAll(item => item with { LeaseTerm = 0 }));
        return new(next) { Items = page.Count, Hash = unchecked((long)XxHash3.HashToUInt64(bytes.Span)) };
    }
}
