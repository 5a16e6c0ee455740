using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Grpc.Tests.Authorization;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Security;
using static Replication.Grpc.Api.V1.HashDataResponse.Types;
using HashCall = Grpc.Core.AsyncDuplexStreamingCall<
    Replication.Grpc.Api.V1.HashDataRequest, Replication.Grpc.Api.V1.HashDataResponse>;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>The diagnostics routes under an access policy.</summary>
[Trait("Size", "Large")]
public sealed class DiagnosticsRouteTests() : GuardedNodeTest("eu")
{
    [Fact]
    public async Task A_caller_sees_only_its_groups_and_is_told_that_it_may_not_compare_them()
    {
        Diagnosis all = await DoctorAs("root").ExpectAsync([FindingKind.NoFaultTolerance], d => d.IsComplete);
        Assert.Equal(["audit", "kv", "log"], all.Comparisons.Select(comparison => comparison.Group));

        Diagnosis own = await DoctorAs("app").ExpectAsync([FindingKind.NoFaultTolerance]);
        Assert.Equal(["kv"], own.Only(FindingKind.NoFaultTolerance).Groups);
        Assert.Equal([1, 2], Assert.Single(own.Skipped).Nodes);
        Assert.False(own.IsComplete);

        await DeniedAsync(() => DoctorAs("nobody").ExamineAsync());
    }

    [Fact]
    public async Task A_node_certificate_reads_reports_only_while_it_is_a_member_and_never_hashes()
    {
        Survey survey = await Transport.Services.SurveyAsync(Wait.Patience, default);
        Assert.Equal([3, 3], survey.Nodes.Select(node => node.Report?.Groups.Count));

        ReplicationClient member = Holding(TestAuthority.NodeUri(MemoryJudge.Cluster, 2));
        Assert.Equal(3, (await ReportAsync(member)).Report!.Groups.Count);
        ClusterSurvey cluster = member.CreateSurvey();
        using HashCall call = cluster.ChannelTo(await ReportAsync(member))!.Diagnostics.HashData();
        Assert.Equal(StatusCode.PermissionDenied, await FailureAsync(call));
        foreach ((Guid id, int node) in new[] { (MemoryJudge.Cluster, 3), (Guid.NewGuid(), 2) })
        {
            Assert.Equal(NodeState.Denied, (await ReportAsync(Holding(TestAuthority.NodeUri(id, node)))).State);
        }

        await RemoveAsync("kv");
        Assert.Equal(
            ["audit", "log"], (await ReportAsync(member)).Report!.Groups.Select(group => group.Status.Group).Order());
        await RemoveAsync("log");
        await RemoveAsync("audit");
        await Wait.UntilAsync(async () => (await ReportAsync(member)).State == NodeState.Denied);

        Task RemoveAsync(string group) => DoctorAs("root").ChangeMembershipAsync(group, new() { Removed = [new(2)] });

        static async Task<SurveyedNode> ReportAsync(ReplicationClient client) =>
            (await client.CreateSurvey().RunAsync(Wait.Patience, default)).Nodes[0];
    }

    [Theory]
    [InlineData("rules: [{principals: ['*'], stores: [kv], allow: [admin]}]")]
    [InlineData("rules: [{principals: ['*'], stores: [kv], allow: [read, write]}]")]
    [InlineData("rules: [{principals: ['*'], stores: [kv], allow: [read, admin], mask: [card]}]")]
    [InlineData("rules: [{principals: ['*'], stores: [log], allow: [read, admin]}]")]
    [InlineData("rules: [{principals: ['*'], stores: [kv], allow: [read, admin]}]\n"
        + "residency: [{stores: [kv], prefixes: [eu/], egress: [eu]}]")]
    public async Task An_open_check_ends_when_its_caller_may_no_longer_take_a_backup(string rules)
    {
        using HashCall call = Open("root");
        Assert.Equal(Outcome.Pinned, (await AskAsync(call)).Outcome);

        Assert.True(await ReloadAsync($"version: 1\n{rules}"));

        Assert.Equal(StatusCode.PermissionDenied, await FailureAsync(call));
    }

    [Fact]
    public async Task Four_checks_run_at_once_and_streams_without_the_rights_do_not_count()
    {
        HashCall[] idle = [.. Enumerable.Range(0, 4).Select(_ => Open("app"))];
        await Task.WhenAll(idle.Select(call => call.ResponseHeadersAsync));
        HashCall[] calls = [.. Enumerable.Range(0, 6).Select(_ => Open("root"))];
        await Task.WhenAll(calls[..4].Select(call => AskAsync(call)));

        Assert.Equal(StatusCode.ResourceExhausted, await FailureAsync(calls[4]));
        Assert.Equal(StatusCode.NotFound, await FailureAsync(calls[0], "missing"));
        Assert.Equal(Outcome.Pinned, (await AskAsync(calls[5])).Outcome);
        Array.ForEach([.. idle, .. calls], call => call.Dispose());
    }

    [Fact]
    public async Task A_pin_keeps_its_state_through_writes_and_does_not_wait_for_ever_for_a_later_one()
    {
        await Local.GetAsync("secret");
        using HashCall first = Open("root"), second = Open("root");
        DataPosition position = null!;
        await Wait.UntilAsync(async () =>
        {
            await AskAsync(first);
            position = (await AskAsync(second)).Position;
            HashDataResponse before = await AskAsync(first, position);
            await Local.PutAsync("secret", $"{position.Index}");
            HashDataResponse after = await AskAsync(second, position);

            // On a stalled machine a pin may time out.
            bool areHashed = before.Outcome == Outcome.Hashed && after.Outcome == Outcome.Hashed;
            Assert.True(!areHashed || (before.Equals(after) && after.Keys == 1));
            return areHashed;
        });
        Assert.Equal(Outcome.Expired, (await AskAsync(second, position)).Outcome);

        await Wait.UntilAsync(async () =>
        {
            await AskAsync(first);
            return (await AskAsync(first, new() { LogTime = long.MaxValue })).Outcome == Outcome.Behind;
        });
    }

    private static async Task<HashDataResponse> AskAsync(HashCall call, DataPosition? at = null, string group = "kv")
    {
        // If the node has ended the call, the read tells why.
        await call.RequestStream.WriteAsync(new() { Group = group, Position = at })
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.True(await call.ResponseStream.MoveNext());
        return call.ResponseStream.Current;
    }

    private static async Task<StatusCode> FailureAsync(HashCall call, string group = "kv") =>
        (await Assert.ThrowsAsync<RpcException>(() => AskAsync(call, group: group))).StatusCode;

    private HashCall Open(string subject) => new NodeDiagnostics.NodeDiagnosticsClient(RawChannel())
        .HashData(Bearer(subject), DateTime.UtcNow + (2 * Wait.Patience));

    private ReplicationClient DoctorAs(string subject) =>
        Connect(options => (options.Token, options.DiscoverMembers) = (Issuer.Issue(subject), true));
}
