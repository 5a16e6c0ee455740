using Grpc.Core;
using Replication.Cluster.Placement.Shell;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Invoking.Routing;
using PartitionName = Replication.Primitives.PartitionName;

namespace Replication.Grpc.Forwarding;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>A request to a group. Its group changes when a partition is chosen.</summary>
internal readonly record struct GroupRequest(RemoteMethod Method, object Message)
{
    public string Group => Method.GroupOf(Message)!;
}

/// <summary>A call that this node can serve or forward.</summary>
internal sealed record RoutedCall(
    CallOrigin Origin, GroupRequest Request, CallLimits Limits, Func<Task> Serve,
    Func<NodeChannel, CallLimits, Task> Forward)
{
    /// <summary>Gets what tells that a stream has sent a message. Only its client can resume it then.</summary>
    public Func<bool> HasResponded { get; init; } = static () => false;
}

/// <summary>Decides where a call to a placed group runs. Thread-safe.</summary>
/// <remarks>The serving node applies the policy, so a call is checked and audited once. A write that may have
/// been executed is resent by its client, which owns the deadline.</remarks>
internal sealed class CallRouter(PeerGroups peers, ApiErrors errors, TimeProvider time)
{
    private static readonly TimeSpan MaxSearchTime = TimeSpan.FromSeconds(5);
    private static readonly RetrySchedule Retries = new(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(50));

    public async Task RunAsync(RoutedCall call)
    {
        try
        {
            long start = time.GetTimestamp();
            await ResolveAsync(call).ConfigureAwait(false);
            await AttemptAsync(call, start).ConfigureAwait(false);
        }
        catch (Exception e) when (
            (e as RpcException ?? errors.Explain(e, call.Request.Group, WriteOutcome.Rejected)) is { } failure)
        {
            throw WithRoute(failure, call.Request.Group);
        }
    }

    /// <summary>Tells whether this node refused a call, without any effect, because its replica has left.</summary>
    public bool HasLeft(RpcException failure, string group) =>
        ErrorDetails.Find(failure) is { Outcome: not WriteOutcome.Indeterminate } error
        && (error.Moved || (error.Reason is RejectReason.UnknownGroup or RejectReason.NotLeader
            && peers.Router!.IsPlaced(group) && !peers.Router.Serves(group)));

    public RpcException WithRoute(RpcException exception, string group)
    {
        CallFailure failure = ErrorDetails.ToFailure(exception);
        if (failure.Error is { } error && !Denials.IsDenial(error))
        {
            error.Route ??= peers.Locate(group);
        }

        return ErrorDetails.ToException(failure);
    }

    private static bool IsWorthAnotherReplica(ReplicationError error) =>
        error.Outcome != WriteOutcome.Indeterminate
        && error.Reason is RejectReason.NotLeader or RejectReason.NoQuorum or RejectReason.TransferInProgress
            or RejectReason.Stopping or RejectReason.Starting or RejectReason.NodeFailed;

    // Replaces the name of a whole store by that of the partition with the request's keys.
    private async Task ResolveAsync(RoutedCall call)
    {
        (GroupRequest request, string name) = (call.Request, call.Request.Group);
        GroupRouter router = peers.Router ?? throw errors.Starting(name, WriteOutcome.Rejected);
        call.Origin.Caller?.RequireVisible(name, "Open");
        await router.RefreshIfUnknownAsync(name, call.Limits.CancellationToken).ConfigureAwait(false);
        string store = PartitionName.StoreOf(name);
        if (router.IsPlaced(name) || router.IsUnplaced(name) || router.PartitionCountOf(store) is not int count)
        {
            return;
        }

        if (store != name)
        {
            throw errors.Of(name, RejectReason.UnknownGroup, WriteOutcome.Rejected,
                $"'{store}' has {count} partitions, so there is no '{name}'. Open it again if it was re-created.");
        }

        (RemoteMethod method, object message) = request;
        if (!errors.Validate(name, WriteOutcome.Rejected, () => method.TrySelectPartition(message, count)))
        {
            throw Whole();
        }

        await router.RefreshIfUnknownAsync(request.Group, call.Limits.CancellationToken).ConfigureAwait(false);

        // A link from a cluster with an ordinary store of this name has nothing to connect to.
        RpcException Whole() => ErrorDetails.ToException(
            new ReplicationError
            {
                Group = name,
                NodeId = peers.Self.Value,
                Reason = request.Message is LinkRequest ? RejectReason.UnknownGroup : RejectReason.InvalidArgument,
                Outcome = WriteOutcome.Rejected,
                Partitions = count,
            },
            new PartitionedNameException(name, count).Message);
    }

    private async Task AttemptAsync(RoutedCall call, long start)
    {
        (string group, CancellationToken token) = (call.Request.Group, call.Limits.CancellationToken);

        // A rejection must arrive before the deadline, which would leave the outcome unknown to the caller.
        TimeSpan search = call.Limits.Timeout / 2 is { } half && half < MaxSearchTime ? half : MaxSearchTime;
        (Endpoint[] tried, int round, string problem) = ([], 0, "none responds");
        CallKind kind = call.Request.Method.IsRead ? CallKind.Read : CallKind.Write;
        RetryState retry = new(search);
        AttemptFailure failure;
        do
        {
            failure = AttemptFailure.Transient;
            if (await TryServeAsync(call).ConfigureAwait(false))
            {
                return;
            }

            ReplicaRoute? route = peers.Routes.Of(group);
            RequireMayForward(call, route);
            TimeSpan left = retry.Remaining(time.GetElapsedTime(start));
            if (route is null || await route.ChooseAsync(tried, left, token).ConfigureAwait(false) is not { } node)
            {
                tried = [];
                await Task.Delay(Retries.DelayOf(round++), time, token).ConfigureAwait(false);
                continue;
            }

            TimeSpan? timeout = call.Limits.Timeout - time.GetElapsedTime(start);
            if (timeout <= TimeSpan.Zero)
            {
                break;
            }

            try
            {
                await ForwardAsync(call, node, timeout).ConfigureAwait(false);
                node.Health.Responded();
                return;
            }
            catch (CallException e) when (ErrorDetails.Find(e) is { } error
                ? IsWorthAnotherReplica(error)
                : e.StatusCode == StatusCode.Unavailable
                    || e is { IsFromServer: false, StatusCode: not StatusCode.DeadlineExceeded })
            {
                route.Failed(node, ErrorDetails.Find(e));
                (tried, problem) = ([.. tried, node], e.Status.Detail.TrimEnd('.'));
                RequireNoResponse(call, e, problem);
                failure = FailureVerdict.Of(e, ErrorDetails.Find(e)).Failure;
            }
        }
        while (retry.After(kind, failure, time.GetElapsedTime(start)) == RetryStep.Retry);

        if (retry.MayHaveExecuted)
        {
            throw errors.Of(group, RejectReason.None, WriteOutcome.Indeterminate,
                $"Node {peers.Self} forwarded the call, and its outcome is unknown: {problem}.");
        }

        throw errors.Of(group, RejectReason.NoQuorum, WriteOutcome.Rejected,
            $"Node {peers.Self} found no replica to serve '{group}': {problem}. This call had no effect.");
    }

    // A call may be slow or idle for good reasons, so only a failed check of its node ends it early.
    private async Task ForwardAsync(RoutedCall call, Endpoint node, TimeSpan? timeout)
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(call.Limits.CancellationToken);
        Task forwarded = call.Forward(node.NextConnection(isPipelined: false).Channel, new(timeout, attempt.Token));
        while (!forwarded.IsCompleted)
        {
            node.Used.Record();
            await forwarded.WaitAsync(EndpointHealth.CheckInterval, time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (node.Health is { IsResponsive: false, Failure: not null } && !node.IsSending)
            {
                await attempt.CancelAsync().ConfigureAwait(false);
            }
        }

        try
        {
            await forwarded.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!call.Limits.CancellationToken.IsCancellationRequested)
        {
            throw new CallException(StatusCode.Unavailable, "The replica stopped responding.");
        }
    }

    private async Task<bool> TryServeAsync(RoutedCall call)
    {
        (string group, GroupRouter router) = (call.Request.Group, peers.Router!);

        // Members vouch for callers only in placed groups.
        if (router.IsPlaced(group) ? !router.Serves(group) : call.Origin.IsForwarded)
        {
            return false;
        }

        try
        {
            await call.Serve().ConfigureAwait(false);
            return true;
        }
        catch (RpcException e) when (!call.HasResponded() && HasLeft(e, group))
        {
            return false;
        }
    }

    private void RequireNoResponse(RoutedCall call, CallException failure, string problem)
    {
        (string group, ReplicationError? error) = (call.Request.Group, ErrorDetails.Find(failure));
        if (call.HasResponded())
        {
            throw error is { Reason: RejectReason.NoQuorum }
                ? failure
                : peers.Moved(group, $"lost its stream from a replica of '{group}' ({problem}). Resume it");
        }
    }

    private void RequireMayForward(RoutedCall call, ReplicaRoute? route)
    {
        string group = call.Request.Group;
        if (call.Origin.IsForwarded)
        {
            throw peers.Moved(group, $"does not serve '{group}'");
        }

        if (route is { Hint.Replicas.Count: 0 } && peers.Router!.View.FindGroup(group) is { IsLost: true })
        {
            throw errors.Of(group, RejectReason.NoQuorum, WriteOutcome.Rejected, ClusterView.DescribeLoss(group));
        }

        string? obstacle = !peers.HoldsData(peers.Self) ? "it is a witness or not a member"
            : call.Origin.Caller is { } caller && WouldHideKeys(caller, call.Request)
                ? "a residency rule forbids egress to its region"
                : null;
        if (obstacle is not null)
        {
            NodeHint? replica = route?.Hint.Replicas.OrderBy(_ => Random.Shared.Next()).FirstOrDefault();
            throw peers.Moved(group, $"cannot forward this call to '{group}', because {obstacle}", replica);
        }
    }

    // The serving node would withhold such keys, and a scan would then look empty through this node only.
    private bool WouldHideKeys(Caller caller, GroupRequest request)
    {
        (Access.AccessPolicy policy, string? region) = (caller.Access.Policy, caller.Access.Region);
        string group = request.Group;
        if (policy.AllowsEgress(group, KeyRange.All, region))
        {
            return false;
        }

        caller = caller.OnBehalfOf(AccessGate.IdentityIn(request.Message));
        Access.StoreRights rights = policy.RightsOf(caller.Principal, group);
        return errors.Validate(group, WriteOutcome.Rejected, () => request.Method.RevealedBy(request.Message)
            .SelectMany(rights.ReadableParts).Any(part => !policy.AllowsEgress(group, part, region)));
    }
}
