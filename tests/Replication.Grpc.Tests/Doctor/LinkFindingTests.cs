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
        await ExpectLinkAsync("is paused");

        await West.Links.ResumeAsync("dr");
        await West.Client.ExpectAsync([NoFaultTolerance]);
        await East.Nodes.DisposeAsync();
        await ExpectLinkAsync("fails");
    }

    private Task<Diagnosis> ExpectLinkAsync(string state) => West.Client.ExpectAsync(
        [NoFaultTolerance, LaggingLink], d => d.Only(LaggingLink).Evidence.Contains(state, StringComparison.Ordinal));
}
