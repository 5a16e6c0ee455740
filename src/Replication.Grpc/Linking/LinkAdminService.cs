using Grpc.Core;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Linking;

/// <summary>Serves <c>replication.v1.LinkAdmin</c>. Each call becomes the messages that <c>Exchange</c> would carry,
/// so the group authorizes and validates both alike.</summary>
internal sealed class LinkAdminService(LinkService exchange) : LinkAdmin.LinkAdminBase
{
    // A message may quote the request, and a status must fit in the response headers.
    private const int MaxMessageChars = 500;

    public override Task<LinkStatusResponse> GetStatus(LinkStatusRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
            LinkResponses.Of(await links.GetStatusAsync(token).ConfigureAwait(false)));

    public override Task<LinkChangeResponse> Create(CreateLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) => LinkResponses.OfChange(
            await links.CreateWithReportAsync(LinkRequests.Read(request), token).ConfigureAwait(false)));

    public override Task<LinkChangeResponse> Update(UpdateLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
        {
            (DivergenceReport? report, string? warning) =
                await links.UpdateWithWarningAsync(LinkRequests.Read(request), token).ConfigureAwait(false);
            return LinkResponses.OfChange(report, warning);
        });

    public override Task<LinkChangeResponse> Pause(NamedLinkRequest request, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) => links.PauseAsync(request.Link, token));

    public override Task<LinkChangeResponse> Resume(NamedLinkRequest request, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) => links.ResumeAsync(request.Link, token));

    public override Task<LinkChangeResponse> Delete(NamedLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) => LinkResponses.OfChange(
            warning: await links.DeleteWithWarningAsync(request.Link, token).ConfigureAwait(false)));

    public override Task<PromotionResponse> Switchover(NamedLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
            LinkResponses.Of(await links.SwitchoverAsync(request.Link, token).ConfigureAwait(false)));

    public override Task<PromotionResponse> Failover(NamedLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
            LinkResponses.Of(await links.FailoverAsync(request.Link, token).ConfigureAwait(false)));

    public override Task<PromotionResponse> ForceFailover(ForceFailoverRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) => LinkResponses.Of(
            await links.ForceFailoverAsync(request.Link, request.IsPrimaryStopped, token).ConfigureAwait(false)));

    public override Task<LinkChangeResponse> Failback(NamedLinkRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
            LinkResponses.OfChange(await links.FailbackAsync(request.Link, token).ConfigureAwait(false)));

    public override Task<RaiseEpochResponse> RaiseEpoch(RaiseEpochRequest request, ServerCallContext context) =>
        RunAsync(request.Group, context, async (links, token) =>
            new RaiseEpochResponse { Epoch = await links.RaiseEpochAsync(request.Epoch, token).ConfigureAwait(false) });

    public override Task ReadDivergence(
        DivergenceRequest request, IServerStreamWriter<LostWrite> responseStream, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) => SendAsync(
            links.ReadDivergenceAsync(request.ReportId, token).Select(item => LinkResponses.Of(item)),
            responseStream, token));

    public override Task<LinkChangeResponse> DeleteDivergence(DivergenceRequest request, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) => links.DeleteDivergenceAsync(request.ReportId, token));

    public override Task<LinkChangeResponse> CreateActiveActive(
        CreateActiveActiveRequest request, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) =>
            links.CreateActiveActiveAsync(LinkRequests.Read(request), token));

    public override Task<LinkChangeResponse> RemovePeer(RemoveLinkPeerRequest request, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) =>
            links.RemovePeerAsync(request.Link, LinkRequests.ClusterIdOf(request.ClusterId), token));

    public override Task ReadConflicts(
        ReadConflictsRequest request, IServerStreamWriter<LinkConflict> responseStream, ServerCallContext context) =>
        InvokeAsync(request.Group, context, (links, token) => SendAsync(
            links.ReadConflictsAsync(request.AfterId, token).Select(item => LinkResponses.Of(item)),
            responseStream, token));

    public static RpcException Failure(LinkException error)
    {
        (StatusCode status, LinkErrorCode code) = CodesOf(error.Error);
        return ErrorDetails.ToException(new CallFailure
        {
            Code = (int)status,
            Message = string.Concat(error.Message.EnumerateRunes().Take(MaxMessageChars)),
            Error = new() { LinkError = code },
        });
    }

    public static async Task SendAsync<T>(
        IAsyncEnumerable<T> items, IServerStreamWriter<T> stream, CancellationToken token)
    {
        await foreach (T item in items.ConfigureAwait(false))
        {
            await stream.WriteAsync(item, token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
    }

    private static (StatusCode, LinkErrorCode) CodesOf(LinkError error) => error switch
    {
        LinkError.Unavailable => (StatusCode.Unavailable, LinkErrorCode.Unavailable),
        LinkError.Invalid => (StatusCode.InvalidArgument, LinkErrorCode.Invalid),
        LinkError.NotFound => (StatusCode.NotFound, LinkErrorCode.NotFound),
        LinkError.Denied => (StatusCode.PermissionDenied, LinkErrorCode.Denied),
        LinkError.WrongCluster => (StatusCode.FailedPrecondition, LinkErrorCode.WrongCluster),
        LinkError.NotEmpty => (StatusCode.FailedPrecondition, LinkErrorCode.NotEmpty),
        LinkError.Incompatible => (StatusCode.FailedPrecondition, LinkErrorCode.Incompatible),
        LinkError.WrongState => (StatusCode.FailedPrecondition, LinkErrorCode.WrongState),
        LinkError.Compacted => (StatusCode.FailedPrecondition, LinkErrorCode.Compacted),
        LinkError.Diverged => (StatusCode.FailedPrecondition, LinkErrorCode.Diverged),

        // From a cluster that runs a newer release.
        _ => (StatusCode.FailedPrecondition, LinkErrorCode.Unspecified),
    };

    private Task<LinkChangeResponse> InvokeAsync(
        string group, ServerCallContext context, Func<GroupLinks, CancellationToken, Task> operation) =>
        RunAsync(group, context, async (links, token) =>
        {
            await operation(links, token).ConfigureAwait(false);
            return LinkResponses.OfChange();
        });

    private async Task<T> RunAsync<T>(
        string group, ServerCallContext context, Func<GroupLinks, CancellationToken, Task<T>> operation)
    {
        try
        {
            return await operation(exchange.LinksOf(group, context), context.WorkToken()).ConfigureAwait(false);
        }
        catch (LinkException e)
        {
            throw Failure(e);
        }
    }
}
