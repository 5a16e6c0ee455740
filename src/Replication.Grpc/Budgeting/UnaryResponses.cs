using Grpc.Core;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Budgeting;

/// <summary>Reserves the responses of unary calls. A read learns its size by running. If that does not fit, it drops
/// its response, waits, and runs again.</summary>
internal static class UnaryResponses
{
    /// <summary>Waits for room for what a write will return.</summary>
    public static Task PrepareAsync(object request, ServerCallContext context) => WriteResults.HasReads(request)
        ? ReserveResultAsync(request, CallMemory.Of(context))
        : Task.CompletedTask;

    /// <summary>Reserves a response, or clears it and returns what to await before the call runs again.</summary>
    public static Task? HoldOrDrop<T>(ref T response, ServerCallContext context)
    {
        long cost = ResponseCosts.Of(response);
        if (cost <= RequestMemory.FreeBytes)
        {
            return null;
        }

        CallMemory call = CallMemory.Of(context);
        if (response is StatusResponse or NodeReport or GetMembersResponse or ListStoresResponse or PlacementReport)
        {
            // Operators and clients need these most when the queues are long.
            return call.TryCharge(cost, CallPriority.Essential) ? null : throw MemoryRefusals.TooManyCalls();
        }

        if (RemoteMethods.Find(context.Method) is not { IsRead: true })
        {
            call.Response.KeepResult(cost);
        }
        else if (!call.Response.TryFit(cost))
        {
            response = default!;
            return call.ReserveAsync(call.Response, cost);
        }

        return null;
    }

    private static async Task ReserveResultAsync(object request, CallMemory call)
    {
        long cost = await WriteResults.EstimateAsync(request, call.Response, call.Port).ConfigureAwait(false);
        await call.ReserveAsync(call.Response, cost).ConfigureAwait(false);
    }
}
