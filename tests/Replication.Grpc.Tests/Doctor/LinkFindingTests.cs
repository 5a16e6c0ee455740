using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Linking;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

public sealed class LinkFindingTests : TwoSiteTest
{
    [Fact]
    public async Task A_link_is_reported_while_it_is_paused_or_broken()
    {
        await West.FollowAsync(East);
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
        await West.FollowAsync(East);
        await West.Links.FailoverAsync("dr");

        Diagnosis fenced = await East.Client.ExpectAsync(
            [LaggingLink, NoFaultTolerance], d => d.Only(LaggingLink).Severity == Severity.Critical);

        Assert.StartsWith(
            "Run 'replication link failback dr --store kv'", fenced.Only(LaggingLink).Remedy, StringComparison.Ordinal);
        await East.Links.FailbackAsync("dr");
        await East.Client.ExpectAsync([NoFaultTolerance]);
    }

    private Task<Diagnosis> ExpectLinkAsync(string state) => West.Client.ExpectAsync(
        [NoFaultTolerance, LaggingLink], d => d.Only(LaggingLink).Evidence.Contains(state, StringComparison.Ordinal));
}
