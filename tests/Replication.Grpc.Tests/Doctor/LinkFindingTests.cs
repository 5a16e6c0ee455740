using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Linking;
using Replication.Hosting;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class LinkFindingTests : TwoSiteTest
{
    [Fact]
    public async Task A_link_is_reported_while_it_is_paused_or_broken()
    {
        await FollowAsync();
        Diagnosis single = await West.Client.ExpectAsync([NoFaultTolerance], d => d.IsComplete);
        Assert.Equal(["kv", "log"], single.Only(NoFaultTolerance).Groups);

        await West.Links.PauseAsync("dr");
        Diagnosis paused = await ExpectLinkAsync("is paused");
        Assert.Equal("Run 'replication link resume dr --store kv'.", paused.Only(LaggingLink).Remedy);

        await West.Links.ResumeAsync("dr");
        await West.Client.ExpectAsync([NoFaultTolerance]);
        await East.Nodes.DisposeAsync();
        string remedy = (await ExpectLinkAsync("fails")).Only(LaggingLink).Remedy;
        Assert.EndsWith("link update dr --store kv --source ADDRESSES'.", remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_fenced_cluster_is_told_to_fail_back()
    {
        await FollowAsync();
        await West.Links.FailoverAsync("dr");

        Diagnosis fenced = await East.Client.ExpectAsync(
            [LaggingLink, NoFaultTolerance], d => d.Only(LaggingLink).Severity == Severity.Critical);

        Assert.StartsWith(
            "Run 'replication link failback dr --store kv'", fenced.Only(LaggingLink).Remedy, StringComparison.Ordinal);
        await East.Links.FailbackAsync("dr");
        await East.Client.ExpectAsync([NoFaultTolerance]);
    }

    [Fact]
    public async Task A_standby_that_keeps_the_only_copy_says_so()
    {
        await FollowAsync();
        InMemoryFileSystem earlier = East.Nodes.DiskOf(1).CrashClone();
        await East.Store.PutAsync("lost", "v");
        await West.ReachAsync((await East.Links.GetStatusAsync()).Revision);
        await East.Nodes.StopNodeAsync(East.Nodes[1]);
        await East.Nodes.StartNodeAsync(1, earlier);

        Finding stopped = (await West.Client.ExpectAsync([NoFaultTolerance, StoppedStandby])).Only(StoppedStandby);

        Assert.Matches("link failback dr --store kv'.*link failover dr --store kv'", stopped.Remedy);
        await West.Links.FailbackAsync("dr");
        await West.Client.ExpectAsync([NoFaultTolerance]);
    }

    [Fact]
    public async Task A_group_that_lacks_the_link_of_the_others_is_named_until_it_is_excluded()
    {
        await West.FollowAsync(East);

        Diagnosis diagnosis = await East.Client.ExpectAsync([NoFaultTolerance, UnprotectedGroup]);

        Assert.Equal(["log"], diagnosis.Only(UnprotectedGroup).Groups);
        await East.Client.ExpectAsync([NoFaultTolerance], options: Checkup.Quick with { Group = "kv" });
        await ExcludeLogAsync(East);
        await East.Client.ExpectAsync([NoFaultTolerance]);
    }

    [Fact]
    public async Task An_edge_makes_no_group_unprotected()
    {
        await West.FollowAsync(East, prefix: Key);

        await East.Client.ExpectAsync([NoFaultTolerance]);
        await West.Client.ExpectAsync([NoFaultTolerance]);
    }

    [Fact]
    public async Task A_standby_that_holds_retention_back_is_named_by_its_link()
    {
        RemoteReplicatedLog log = East.Client.ReplicatedLog("log");
        await log.SetRetentionAsync(new() { MaxBytes = 30 });
        await West.Client.ReplicatedLog("log").GetInfoAsync();
        await West.FollowAsync(East, "log");
        await West.Client.Links("log").PauseAsync("dr");

        await log.AppendBatchAsync([.. Enumerable.Repeat(new LogMessage(new byte[10]), 4)]);

        Finding held = (await East.Client.ExamineAsync()).Only(HeldRetention);
        Assert.Contains("for the standby of link 'dr'", held.Evidence, StringComparison.Ordinal);
        Assert.Equal(["log"], held.Groups);
        await West.Client.Links("log").ResumeAsync("dr");
        await Wait.UntilAsync(async () => (await log.GetInfoAsync()).Count == 3);
        Assert.DoesNotContain((await East.Client.ExamineAsync()).Findings, finding => finding.Kind == HeldRetention);
    }

    [Fact]
    public void A_link_without_a_known_copy_is_a_finding_if_that_lasts()
    {
        Grpc.Api.V1.GroupReport view = new()
        {
            Status = new() { Group = "kv", Role = Grpc.Api.V1.GroupStatus.Types.Role.Leader },
            Members = new(),
            Links = { new Grpc.Api.V1.LinkReport { Name = "dr", IsWhole = true } },
        };

        Assert.Empty(GeoRules.Check(view, earlier: null));
        Assert.Matches("no known complete copy", Assert.Single(GeoRules.Check(view, earlier: view)).Evidence);
    }

    private static Task ExcludeLogAsync(Site site) => site.Client.Standby.UpdateAsync(new() { Exclude = ["log"] });

    private async Task FollowAsync()
    {
        await Task.WhenAll(ExcludeLogAsync(East), ExcludeLogAsync(West));
        await West.FollowAsync(East);
    }

    private Task<Diagnosis> ExpectLinkAsync(string state) => West.Client.ExpectAsync(
        [NoFaultTolerance, LaggingLink], d => d.Only(LaggingLink).Evidence.Contains(state, StringComparison.Ordinal));
}
