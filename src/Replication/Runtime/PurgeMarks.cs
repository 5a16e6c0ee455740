using System.Collections.Concurrent;
using Replication.Groups.Persistence;
using Replication.Groups.Shell;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>Tells a host's <see cref="LogPurge"/> about its groups.</summary>
internal static class PurgeMarks
{
    public static LogPurge CreateLogPurge(
        HostParts parts, WriteAheadLog log, ExecutorLoop[] executors,
        ConcurrentDictionary<GroupId, GroupPlace> places) =>
        new(log, parts.Files, [.. executors.Select(executor => executor.Inbox)], () => List(parts.Catalog, places),
            parts.Options.DiskReserveBytes);

    private static IEnumerable<KeyValuePair<GroupId, long>> List(
        HostCatalog catalog, ConcurrentDictionary<GroupId, GroupPlace> places)
    {
        foreach ((GroupId id, GroupPlace place) in places)
        {
            if (LogPurge.MarkOf(place.Group, (place.Hosted.Engine as LsmEngine)?.Store) is long mark)
            {
                yield return new(id, mark);
            }
        }

        // A replica leaves its place only after its executor has given it up.
        foreach (GroupRecord gone in catalog.Gone.Where(gone => !places.ContainsKey(gone.Id)))
        {
            yield return new(gone.Id, LogPurge.MarkOf(gone));
        }
    }
}
