using Grpc.Core;
using Replication.Grpc.Api.V1;
using static Replication.Grpc.Tests.Linking.AdminCalls;
using Client = Replication.Grpc.Api.V1.StandbyAdmin.StandbyAdminClient;
using State = Replication.Grpc.Api.V1.StandbyGroup.Types.State;

namespace Replication.Grpc.Tests.Linking;

/// <summary>Operates a standby cluster with generated stubs, as a program in another language would.</summary>
[Trait("Size", "Large")]
public sealed class StandbyAdminTests : TwoSiteTest
{
    private static readonly StandbyRequest None = new();

    [Fact]
    public async Task A_standby_is_created_fails_over_fails_back_and_switches_over()
    {
        (Client east, Client west) = (new(East.Dial()), new(West.Dial()));
        await East.Store.PutAsync("kept", "1");
        await RetryAsync(() => west.CreateAsync(
            new() { Source = EndpointsOf(East), Target = EndpointsOf(West), Exclude = { "log" } }));
        StandbyStatusResponse status = await WaitForAsync(west, State.Copied, State.Excluded);
        Assert.Equal((LinkRole.Standby, EndpointsOf(East), false), (status.Role, status.Peer, status.AcceptsWrites));
        Assert.Equal(["kv Store", "log Log"], status.Groups.Select(group => $"{group.Name} {group.Kind}"));
        await RetryAsync(() => west.UpdateAsync(new() { Include = { "log" } }));
        await WaitForAsync(west, State.Copied, State.Copied);
        using var verify = west.Verify(None);
        Assert.Equal(
            [new() { Group = "kv", Items = 1 }, new() { Group = "log" }],
            await verify.ResponseStream.ReadAllAsync().ToListAsync());

        await West.Links.PauseAsync("standby");
        await East.Store.PutAsync("lost", "2");
        StandbyPromotionResponse promotion = await RetryAsync(() => west.FailoverAsync(new()));
        Assert.True(promotion.Epoch > status.Epoch && promotion.Unavailable is []);
        StandbyChangeResponse.Types.Lost lost = Assert.Single((await RetryAsync(() => east.FailbackAsync(None))).Lost);
        Assert.Equal(("kv", 1), (lost.Group, lost.Report.Changes));
        Assert.Equal([lost.Report], (await WaitForAsync(east, State.Copied, State.Copied)).Groups[0].Reports);

        Assert.True(await RetryAsync(() => east.SwitchoverAsync(None)) is { HasRpoMs: true, RpoMs: 0 });
        Assert.Empty((await RetryAsync(() => west.DeleteAsync(new()))).Warning);
        Assert.True(await west.GetStatusAsync(None) is { Role: LinkRole.Unspecified, Peer: null });
    }

    [Fact]
    public async Task Bad_requests_and_callers_that_are_not_operators_change_nothing()
    {
        (Client west, Client application) = (new(West.Dial()), new(West.Dial(Authority.Issue([]))));
        CreateStandbyRequest valid = new() { Source = EndpointsOf(East), Target = EndpointsOf(West) };
        CreateStandbyRequest[] invalid =
        [
            new(),
            new() { Source = new() { Endpoints = { "localhost:7001" } } },
            new(valid) { Arbiter = new() },
            new(valid) { Exclude = { "" } },
        ];
        foreach (CreateStandbyRequest request in invalid)
        {
            await FailsAsync(StatusCode.InvalidArgument, LinkErrorCode.Invalid, west.CreateAsync(request));
        }

        await FailsAsync(StatusCode.InvalidArgument, LinkErrorCode.Invalid, west.StartEmptyAsync(new()));
        await FailsAsync(StatusCode.NotFound, LinkErrorCode.NotFound, west.StartEmptyAsync(new() { Name = "other" }));
        await FailsAsync(StatusCode.InvalidArgument, LinkErrorCode.Invalid, west.RestoreAsync(new()));
        await FailsAsync(
            StatusCode.NotFound, LinkErrorCode.NotFound, west.RestoreAsync(new() { KeptCopy = "kv", Name = "old" }));
        await FailsAsync(StatusCode.NotFound, LinkErrorCode.NotFound, west.FailoverAsync(new()));
        await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, application.CreateAsync(valid));
        await RetryAsync(() => west.CreateAsync(valid));

        foreach (Client caller in new[] { application, new(West.Dial(Authority.IssueNode(East.Id, 1))) })
        {
            await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, caller.FailoverAsync(new()));
            await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, caller.SwitchoverAsync(None));
            await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, caller.DeleteAsync(new()));
            await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, caller.ConfirmFirstStartAsync(None));
            await FailsAsync(
                StatusCode.PermissionDenied, LinkErrorCode.Denied, caller.StartEmptyAsync(new() { Name = "kv" }));
        }

        Assert.Equal(LinkRole.Standby, (await application.GetStatusAsync(None)).Role);
    }

    private static Task<StandbyStatusResponse> WaitForAsync(Client cluster, params State[] states) => Wait.ForAsync(
        () => cluster.GetStatusAsync(None).ResponseAsync,
        status => status.Groups.Select(group => group.State).SequenceEqual(states));
}
