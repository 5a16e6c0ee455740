using Replication.Storage.Identity;

namespace Replication.Grpc.Api.V1;

internal sealed partial class StoreOrigin
{
    public static StoreOrigin? Of(RestoreOrigin? origin) =>
        origin is null ? null : new() { Store = origin.Store, Backup = origin.Backup, ContentId = origin.ContentId };

    public RestoreOrigin ToStore() => new(Store, Backup, ContentId);
}
