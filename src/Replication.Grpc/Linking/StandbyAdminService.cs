using Grpc.Core;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Linking;

/// <summary>Serves <c>replication.v1.StandbyAdmin</c>. Each call becomes the messages that <c>Exchange</c> would carry,
/// so the cluster authorizes and validates both alike.</summary>
internal sealed class StandbyAdminService(LinkService exchange) : StandbyAdmin.StandbyAdminBase
{
    public override Task<StandbyStatusResponse> GetStatus(StandbyRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) =>
            StandbyResponses.Of(await standby.GetStatusAsync(token).ConfigureAwait(false)));

    public override Task<StandbyChangeResponse> Create(CreateStandbyRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) =>
            StandbyResponses.Of(await standby.CreateAsync(LinkRequests.Read(request), token).ConfigureAwait(false)));

    public override Task<StandbyChangeResponse> ConfirmFirstStart(StandbyRequest request, ServerCallContext context) =>
        InvokeAsync(context, (standby, token) => standby.ConfirmFirstStartAsync(token));

    public override Task Verify(
        StandbyRequest request, IServerStreamWriter<StandbyComparison> responseStream, ServerCallContext context) =>
        InvokeAsync(context, (standby, token) => LinkAdminService.SendAsync(
            standby.VerifyAsync(token).Select(result => StandbyResponses.Of(result)), responseStream, token));

    public override Task<StandbyChangeResponse> Update(UpdateStandbyRequest request, ServerCallContext context) =>
        InvokeAsync(context, (standby, token) => standby.UpdateAsync(LinkRequests.Read(request), token));

    public override Task<StandbyChangeResponse> StartEmpty(StartEmptyRequest request, ServerCallContext context) =>
        InvokeAsync(context, (standby, token) => standby.EmptyAsync(LinkRequests.Read(request), token));

    public override Task<StandbyChangeResponse> Restore(RestoreKeptCopyRequest request, ServerCallContext context) =>
        InvokeAsync(context, (standby, token) => standby.RestoreAsync(request.KeptCopy, request.Name, token));

    public override Task<StandbyChangeResponse> Delete(DeleteStandbyRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) => new StandbyChangeResponse
        {
            Warning = await standby.DeleteAsync(request.IsPeerStopped, token).ConfigureAwait(false) ?? "",
        });

    public override Task<StandbyPromotionResponse> Switchover(StandbyRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) =>
            StandbyResponses.Of(await standby.SwitchoverAsync(token).ConfigureAwait(false)));

    public override Task<StandbyPromotionResponse> Failover(
        StandbyFailoverRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) =>
        {
            FailoverOptions options = new() { Force = request.Force, IsPrimaryStopped = request.IsPrimaryStopped };
            return StandbyResponses.Of(await standby.FailoverAsync(options, token).ConfigureAwait(false));
        });

    public override Task<StandbyChangeResponse> Failback(StandbyRequest request, ServerCallContext context) =>
        RunAsync(context, async (standby, token) =>
            StandbyResponses.Of(await standby.FailbackAsync(token).ConfigureAwait(false)));

    private Task<StandbyChangeResponse> InvokeAsync(
        ServerCallContext context, Func<StandbyCluster, CancellationToken, Task> operation) =>
        RunAsync(context, async (standby, token) =>
        {
            await operation(standby, token).ConfigureAwait(false);
            return new StandbyChangeResponse();
        });

    private async Task<T> RunAsync<T>(
        ServerCallContext context, Func<StandbyCluster, CancellationToken, Task<T>> operation)
    {
        try
        {
            return await operation(exchange.StandbyOf(context), context.WorkToken()).ConfigureAwait(false);
        }
        catch (LinkException e)
        {
            throw LinkAdminService.Failure(e);
        }
    }
}
