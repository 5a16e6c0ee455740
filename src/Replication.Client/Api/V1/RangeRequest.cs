namespace Replication.Grpc.Api.V1;

internal sealed partial class RangeRequest
{
    /// <summary>Gets the request for the rest of a stream after a page; null if the stream ends with it.</summary>
    public RangeRequest? After(ScanResponse page)
    {
        long bytes = page.PageBytes;
        if (!page.HasMore || MaxPages == 1 || (MaxBytes > 0 && bytes >= MaxBytes))
        {
            return null;
        }

        RangeRequest rest = Clone();
        rest.Query = (Query ?? new()).ToStore().ContinueAfter(page.LastKey).ToApi();
        rest.MaxPages = MaxPages > 0 ? MaxPages - 1 : 0;
        rest.MaxBytes = MaxBytes > 0 ? MaxBytes - (uint)bytes : 0;
        if (page.Header.Revision > 0)
        {
            (rest.Level, rest.UseDefaultLevel) = (ReadLevel.Snapshot, false);
            rest.Options = new() { Revision = page.Header.Revision, HistoryId = page.Header.HistoryId };
        }

        return rest;
    }
}
