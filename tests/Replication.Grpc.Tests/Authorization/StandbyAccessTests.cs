using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Replication.Access;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Security;

namespace Replication.Grpc.Tests.Authorization;

/// <summary>A primary in the region "eu" and its standby in "us", with mutual TLS.</summary>
[Trait("Size", "Large")]
public sealed class StandbyAccessTests : IDisposable
{
    private const string Rules = """
        version: 1
        principals:
          operator: [{certificate: "replication://OWN/operator"}]
          other: [{certificate: "replication://OTHER/node/*"}]
          app: [{certificate: "urn:app"}]
          root: [{certificate: "urn:root"}]
        rules:
          - {principals: [operator, root], stores: ["*"], allow: [read, write, admin]}
          - {principals: [app], stores: ["*"], allow: [read, write]}

        """;

    private const string Full = Rules + """
          - {principals: [other], stores: ["*"], allow: [read, write, admin]}

        """;

    private const string LogOnly = Rules + """
          - {principals: [other], stores: ["*"], allow: [admin]}
          - {principals: [other], stores: [log], allow: [read, write]}
        """;

    private readonly TestAuthority _authority = new();

    public void Dispose() => _authority.Dispose();

    [Theory]
    [InlineData(LogOnly, "Access denied")]
    [InlineData(Full + "residency: [{stores: [kv], prefixes: [eu/], placement: [eu]}]", "placement in region 'us'")]
    public async Task A_store_that_may_not_be_copied_is_named_and_holds_nothing_else_back(string policy, string reason)
    {
        await using Site east = await StartAsync("eu"), west = await StartAsync("us");
        Apply(east, west, policy);
        Apply(west, east, Full);
        await east.Store.PutAsync("eu/1", "1");
        await east.Client.ReplicatedLog("log").AppendAsync("a"u8.ToArray());

        await CreateAsync(east, west);

        foreach (Site site in new[] { west, east })
        {
            StandbyStatus status = await WaitForAsync(site, CopyState.Unprotected, CopyState.Copied);
            Assert.Equal("kv", status.Groups[0].Name);
            Assert.Contains(reason, status.Groups[0].Problem, StringComparison.Ordinal);
        }

        Assert.Equal(0, (await west.Links.GetStatusAsync()).Revision);
        LinkException refusal = await Assert.ThrowsAsync<LinkException>(() => west.Client.Standby.SwitchoverAsync());
        Assert.Contains("'kv'", refusal.Message, StringComparison.Ordinal);

        Apply(east, west, Full);
        await WaitForAsync(west, CopyState.Copied, CopyState.Copied);
        Assert.Equal("1", await west.Store.GetStringAsync("eu/1", ReadConsistency.Eventual));
    }

    [Fact]
    public async Task A_cluster_without_admin_on_all_stores_cannot_become_the_standby()
    {
        await using Site east = await StartAsync("eu"), west = await StartAsync("us");
        Apply(east, west, Rules + """  - {principals: [other], stores: ["*"], allow: [read, write]}""");
        Apply(west, east, Full);

        Assert.Equal(LinkError.Denied, (await Assert.ThrowsAsync<LinkException>(() => CreateAsync(east, west))).Error);
        Assert.Null((await east.Client.Standby.GetStatusAsync()).Peer);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_can_neither_fail_over_nor_pose_as_the_other_cluster(bool hasPolicy)
    {
        await using Site east = await StartAsync("eu", hasPolicy), west = await StartAsync("us", hasPolicy);
        if (hasPolicy)
        {
            Apply(east, west, Full);
            Apply(west, east, Full);
        }

        await CreateAsync(east, west);
        using ReplicationClient app = new(west.Options(_authority.Issue(["urn:app"])));
        Assert.Equal(GeoRole.Standby, (await app.Standby.GetStatusAsync()).Role);
        Assert.True(
            await Record.ExceptionAsync(() => app.Standby.FailoverAsync())
                is AccessDeniedException or LinkException { Error: LinkError.Denied });
        RpcException typed = await Assert.ThrowsAsync<RpcException>(() => new StandbyAdmin.StandbyAdminClient(
            west.Dial(_authority.Issue(["urn:app"]))).FailoverAsync(new()).ResponseAsync);
        Assert.Equal(StatusCode.PermissionDenied, typed.StatusCode);

        // This is what the standby sends after a failover.
        StandbyRecord standby = west.Nodes[1].StandbyAgent.Record!;
        StandbyMessage fence = new(StandbyCall.Heartbeat)
        {
            From = west.Id,
            Record = StandbyRules.Promote(standby, standby.Epoch + 1, new(0, null, [])),
        };
        Assert.False(await IsAdmittedAsync(east, _authority.Issue(["urn:app"]), fence));
        Assert.False(await IsAdmittedAsync(east, _authority.Issue(["urn:root"]), fence));
        Assert.False(await IsAdmittedAsync(east, _authority.IssueNode(Guid.NewGuid(), 1), fence));
        Assert.True(await east.Client.Standby.GetStatusAsync() is { Role: GeoRole.Primary, AcceptsWrites: true });

        Assert.True(await IsAdmittedAsync(east, _authority.IssueNode(west.Id, 1), fence));
        Assert.Equal(GeoRole.Fenced, (await east.Client.Standby.GetStatusAsync()).Role);
    }

    private static void Apply(Site site, Site other, string policy) => site.Nodes.Transports[1].Access!.Update(
        AccessPolicy.Parse(policy.Replace("OWN", $"{site.Id}", StringComparison.Ordinal)
            .Replace("OTHER", $"{other.Id}", StringComparison.Ordinal)));

    private static Task CreateAsync(Site primary, Site standby) =>
        Site.RetryAsync(() => standby.Client.Standby.CreateAsync(new(primary.Address) { Target = standby.Address }));

    private static Task<StandbyStatus> WaitForAsync(Site site, params CopyState[] states) => Wait.ForAsync(
        () => site.Client.Standby.GetStatusAsync(),
        status => status.Groups.Select(group => group.State).SequenceEqual(states));

    private static async Task<bool> IsAdmittedAsync(Site site, X509Certificate2 certificate, StandbyMessage message)
    {
        try
        {
            LinkResponse response = await new GeoLinks.GeoLinksClient(site.Dial(certificate)).ExchangeAsync(
                new() { Group = StandbyMessage.Group, Message = ByteString.CopyFrom(message.Encode()) });
            return StandbyMessage.Decode(response.Message.Memory).Error != LinkError.Denied;
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.PermissionDenied)
        {
            return false;
        }
    }

    private Task<Site> StartAsync(string region, bool hasPolicy = true) => new Site(_authority)
    {
        Configure = (site, options) =>
        {
            options.Certificate = _authority.Issue([TestAuthority.NodeUri(site.Id, 1)], Principal.RegionName(region));
            options.Access.PolicyText = hasPolicy ? Rules : options.Access.PolicyText;
        },
    }.StartAsync();
}
