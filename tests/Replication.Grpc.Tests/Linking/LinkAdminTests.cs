using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using static Replication.Grpc.Tests.Linking.AdminCalls;

namespace Replication.Grpc.Tests.Linking;

/// <summary>Operates links with generated stubs only, as a program in another language would.</summary>
[Trait("Size", "Large")]
public sealed class LinkAdminTests : TwoSiteTest
{
    private static readonly NamedLinkRequest Dr = new() { Group = "kv", Link = "dr" };
    private static readonly LinkStatusRequest Store = new() { Group = "kv" };

    [Fact]
    public async Task A_link_is_created_fails_over_fails_back_and_switches_over()
    {
        var (east, west) = (Connect(East), Connect(West));
        long kept = (await East.Store.PutAsync("kept", "1")).Revision;
        await RetryAsync(() => west.CreateAsync(
            new() { Group = "kv", Link = "dr", Source = EndpointsOf(East), Target = EndpointsOf(West) }));
        await West.ReachAsync(kept);
        await RetryAsync(() => west.UpdateAsync(new() { Group = "kv", Link = "dr", Source = EndpointsOf(East) }));
        await west.PauseAsync(Dr);
        Assert.True(await west.GetStatusAsync(Store) is { Role: LinkRole.Standby, Links: [{ IsPaused: true }] });
        DateTimeOffset deadline = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero);
        long lost = (await East.Store.PutUntilAsync("lost", "2", deadline)).Revision;

        PromotionResponse promotion = await west.FailoverAsync(Dr);
        Assert.Equal((2, kept), (promotion.Epoch, promotion.Cut));
        Assert.Equal(2, (await west.FailoverAsync(Dr)).Epoch);
        DivergenceSummary report = (await RetryAsync(() => east.FailbackAsync(Dr))).Report;
        Assert.Equal(report, Assert.Single((await east.GetStatusAsync(Store)).Reports));

        DivergenceRequest byId = new() { Group = "kv", ReportId = report.Id };
        using var writes = east.ReadDivergence(byId);
        LostWrite write = await writes.ResponseStream.ReadAllAsync().SingleAsync();
        Assert.Equal((lost, "lost", "2"), (write.Revision, write.Key.ToStringUtf8(), write.Value.ToStringUtf8()));
        Assert.Equal(deadline.ToUnixTimeMilliseconds(), write.ExpiresAtMs);
        Assert.True(report.HistoryId != 0 && write is { LeaseId: not 0, IsLeased: false });
        await east.DeleteDivergenceAsync(byId);
        await FailsAsync(StatusCode.NotFound, LinkErrorCode.NotFound, east.DeleteDivergenceAsync(byId));

        Assert.True(await RetryAsync(() => east.SwitchoverAsync(Dr)) is { Epoch: 3, HasRpoMs: true, RpoMs: 0 });
        Assert.Equal(50, (await east.RaiseEpochAsync(new() { Group = "kv", Epoch = 50 })).Epoch);
        await RetryAsync(() => west.DeleteAsync(Dr));
        Assert.Empty((await west.GetStatusAsync(Store)).Links);
    }

    [Fact]
    public async Task An_active_active_link_lists_its_conflicts_and_loses_a_peer()
    {
        var (east, west) = (Connect(East), Connect(West));
        MergedPrefix rule = new() { Prefix = "r", Type = MergedPrefix.Types.Type.Register };
        await RetryAsync(() => west.CreateActiveActiveAsync(
            new() { Group = "kv", Link = "dr", Source = EndpointsOf(East), Prefixes = { rule } }));
        Assert.Equal(rule, Assert.Single((await west.GetStatusAsync(Store)).MergedPrefixes));
        await east.PauseAsync(Dr);
        await west.PauseAsync(Dr);
        await East.Store.PutAsync("r", $"{East.Id}");
        await West.Store.PutAsync("r", $"{West.Id}");
        await west.ResumeAsync(Dr);
        await east.ResumeAsync(Dr);

        // Only the cluster that merges first is sure to see the conflict.
        LinkConflict? conflict = null;
        await Wait.UntilAsync(async () =>
        {
            conflict = await FirstConflictAsync(east) ?? await FirstConflictAsync(west);
            return conflict is not null
                && await West.Store.GetStringAsync("r", ReadConsistency.Eventual) == conflict.Winner.ClusterId;
        });
        Assert.NotEqual(conflict!.Winner.ClusterId, conflict.Loser.ClusterId);
        Assert.Equal(conflict.Loser.ClusterId, conflict.Loser.Value.ToStringUtf8());
        await FailsAsync(StatusCode.FailedPrecondition, LinkErrorCode.WrongState, west.FailoverAsync(Dr));
        await west.RemovePeerAsync(new() { Group = "kv", Link = "dr", ClusterId = $"{East.Id}" });
        Assert.Empty((await west.GetStatusAsync(Store)).Links);
    }

    [Fact]
    public async Task Bad_requests_and_callers_that_are_not_operators_change_nothing()
    {
        await West.FollowAsync(East);
        var (west, application) = (Connect(West), Connect(West, Authority.Issue([])));
        await FailsAsync(StatusCode.PermissionDenied, LinkErrorCode.Denied, application.FailoverAsync(Dr));
        await FailsAsync(
            StatusCode.PermissionDenied, LinkErrorCode.Denied,
            Connect(West, Authority.IssueNode(East.Id, 1)).PauseAsync(Dr));
        await FailsAsync(StatusCode.NotFound, default, west.FailoverAsync(new() { Group = "other", Link = "dr" }));
        await FailsAsync(
            StatusCode.NotFound, LinkErrorCode.NotFound,
            west.FailoverAsync(new() { Group = "kv", Link = new('é', 100_000) }));
        CreateLinkRequest[] invalid =
        [
            new(),
            new() { Source = new() { Endpoints = { "localhost:7001" } } },
            new() { Source = new(EndpointsOf(East)) { ClusterId = "east" } },
            new() { Source = EndpointsOf(East), Arbiter = new() },
            new() { Source = EndpointsOf(East), Arbiter = new() { LeaseMs = long.MaxValue } },
        ];
        foreach (CreateLinkRequest request in invalid)
        {
            (request.Group, request.Link) = ("log", "dr");
            await FailsAsync(StatusCode.InvalidArgument, LinkErrorCode.Invalid, west.CreateAsync(request));
        }

        Assert.True(
            await application.GetStatusAsync(Store) is { Role: LinkRole.Standby, Links: [{ IsPaused: false }] });
    }

    private static async Task<LinkConflict?> FirstConflictAsync(LinkAdmin.LinkAdminClient links)
    {
        using var conflicts = links.ReadConflicts(new() { Group = "kv" });
        return await conflicts.ResponseStream.ReadAllAsync().SingleOrDefaultAsync();
    }

    private static LinkAdmin.LinkAdminClient Connect(Site site, X509Certificate2? certificate = null) =>
        new(site.Dial(certificate));
}
