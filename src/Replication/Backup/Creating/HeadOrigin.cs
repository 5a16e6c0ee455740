using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Kv.History;

namespace Replication.Backup.Creating;

/// <summary>Describes the state of a replica for a manifest.</summary>
internal static class HeadOrigin
{
    public static CopyOrigin Of(GroupHead head) => CopyOrigin.Of(
        head.Epochs, head.Revision, head.Geo, head.KnownEpoch,
        head is StoreHead store ? new(store.OldestRevision, store.Start.Timestamp.Value) : null);
}
