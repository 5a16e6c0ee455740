using Grpc.Core;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>RangeStream</c>. Each page is a read of its own, under the policy of that moment, so the node
/// holds one page and no snapshot while it waits for the client.</summary>
internal static class RangeSender
{
    public static async Task SendAsync(
        KeyValueReads reads, RangeRequest request, IServerStreamWriter<ScanResponse> pages, ServerCallContext context)
    {
        CancellationToken token = context.WorkToken();
        for (RangeRequest? rest = request; rest is not null;)
        {
            ScanResponse page = await reads
                .RangeAsync(rest, new(KeyValueService.TimeLeft(context), token), DirectRoutes.Serves(context))
                .ConfigureAwait(false);
            using MemoryReservation memory = CallMemory.Of(context).Response;
            if (!memory.TryResize(ResponseCosts.Of(page)))
            {
                // Reading ahead must not take memory from calls that someone waits for.
                throw MemoryRefusals.Overloaded(
                    "The node has no memory free to stream this range. Read the next page with Range, which waits.");
            }

            page.Header.AddSessionToken();
            rest = rest.After(page);
            await pages.WriteAsync(page, token).ConfigureAwait(false);
        }
    }
}
