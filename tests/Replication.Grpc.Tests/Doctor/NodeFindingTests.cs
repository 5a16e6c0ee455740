using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Testing.Simulation;
using static Replication.Grpc.Doctor.FindingKind;
using static Replication.Grpc.Doctor.Severity;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class NodeFindingTests : DoctorTest
{
    [Fact]
    public async Task A_slow_disk_is_a_warning_and_a_hanging_one_is_critical()
    {
        using ManualResetEventSlim works = new(true);
        await StartAsync();
        BeforeEach(FileOperation.Sync, 3, () =>
        {
            Thread.Sleep(120);
            works.Wait();
        });
        StartWriter(_ => Store.FillAsync("k"), pauseMs: 300);

        Diagnosis slow = await Client.ExpectAsync([SlowDisk], d => d.Has(SlowDisk, Warning, 3));
        Assert.Contains("on node 3 typically took", slow.Only(SlowDisk).Evidence, StringComparison.Ordinal);

        works.Reset();
        try
        {
            await Wait.UntilAsync(async () =>
                await Client.ExamineAsync(Checkup.Quick with { ComparesData = false }) is var hanging
                && hanging.Has(SlowDisk, Critical, 3) && hanging.Has(NoFaultTolerance, Warning)
                && hanging.Only(NoFaultTolerance).Evidence.Contains("3 has a hanging disk", StringComparison.Ordinal));
        }
        finally
        {
            works.Set();
            await StopWritersAsync();
            await Cluster.DisposeAsync();
        }
    }

    [Fact]
    public async Task Clocks_are_compared_with_each_other_and_not_with_that_of_the_doctor()
    {
        await StartAsync();
        Array.ForEach([1, 2, 3], node => ShiftClock(node, TimeSpan.FromMinutes(10)));
        ShiftClock(2, TimeSpan.FromMinutes(10) + TimeSpan.FromMilliseconds(200));
        await Client.ExpectHealthyAsync();

        ShiftClock(3, TimeSpan.Zero);

        Diagnosis diagnosis = await Client.ExpectAsync([ClockSkew]);
        Assert.Equal([3], diagnosis.Only(ClockSkew).Nodes);
        Assert.StartsWith(
            "The clock of node 3 is 10 min behind", diagnosis.Only(ClockSkew).Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_clock_jump_is_reported_until_an_operator_or_the_peers_confirm_it()
    {
        await StartAsync();
        TimeSpan jump = TimeSpan.FromDays(60);
        ShiftClock(1, jump);
        Finding finding = (await Client.ExpectAsync([ClockSkew, FindingKind.ClockJump])).Only(FindingKind.ClockJump);
        Assert.Equal([1], finding.Nodes);
        Assert.Contains("jumped 60 days", finding.Evidence, StringComparison.Ordinal);

        ClusterSurvey cluster = Client.CreateSurvey();
        SurveyedNode node = (await cluster.RunAsync(Wait.Patience, default)).Find(1)!;
        long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        Assert.Equal(StatusCode.InvalidArgument, await RefusalAsync(long.MaxValue));
        Assert.Equal(StatusCode.FailedPrecondition, await RefusalAsync(now));
        Assert.True((await ConfirmAsync(now + (long)jump.TotalMilliseconds)).Confirmed);
        await Client.ExpectAsync([ClockSkew]);

        Array.ForEach([1, 2, 3], id => ShiftClock(id, 2 * jump));
        await Wait.UntilAsync(
            () => Enumerable.Range(1, 3).All(id => Cluster[id].UnconfirmedClockJump is null));

        async Task<ConfirmClockResponse> ConfirmAsync(long time) =>
            await cluster.ChannelTo(node)!.Diagnostics.ConfirmClockAsync(new() { UnixTimeMs = time });

        async Task<StatusCode> RefusalAsync(long time) =>
            (await Assert.ThrowsAsync<RpcException>(() => ConfirmAsync(time))).StatusCode;
    }

    [Fact]
    public async Task An_expiring_certificate_is_reported_and_only_an_operator_compares_data_over_TLS()
    {
        using TestAuthority authority = new();
        Members = TestCluster.OnLoopback(3, "https");
        Configure = (node, options) =>
        {
            authority.Validity = TimeSpan.FromHours(node == 2 ? 30 : 480);
            options.Certificate = authority.IssueNode(MemoryJudge.Cluster, node);
            options.Authorities.Add(authority.Certificate);
            options.RequireClientCertificate = true;
        };
        ClientOptions.ClusterId = MemoryJudge.Cluster;
        ClientOptions.Authorities.Add(authority.Certificate);
        ClientOptions.Certificate = authority.Issue([$"replication://{MemoryJudge.Cluster:D}/operator"]);
        await StartAsync();

        Diagnosis diagnosis = await Client.ExpectAsync([ExpiringCertificate], d => d.IsComplete);
        Assert.Matches(
            @"^The certificate 'CN=leaf' of node 2 expires in (30|29\.\d) h",
            diagnosis.Only(ExpiringCertificate).Evidence);

        // In 25 days the nodes' certificates have expired, and their issuer is due.
        ClusterSurvey connected = Client.CreateSurvey();
        ClusterSurvey later = new(
            [new() { Address = Members[0].Address.GetLeftPart(UriPartial.Authority) }],
            node => connected.ChannelTo(new(node.NodeId, node.Address, NodeState.Reported)),
            new FakeTimeProvider(DateTimeOffset.UtcNow.AddDays(25)));
        diagnosis = await new Examination(later, Checkup.Quick, TimeProvider.System).RunAsync();
        Assert.Collection(
            diagnosis.Findings.Where(finding => finding is { Kind: ExpiringCertificate, Nodes: [1] }),
            own => Assert.Matches("^Critical The certificate .* expired 5 days ago", $"{own.Severity} {own.Evidence}"),
            root => Assert.Matches("^Warning The issuer .* expires in 5 days", $"{root.Severity} {root.Evidence}"));

        ClientOptions.Certificate = authority.IssueNode(MemoryJudge.Cluster, 1);
        using ReplicationClient member = new(ClientOptions);
        Diagnosis refused = await member.ExpectAsync([ExpiringCertificate]);
        Assert.Contains("names an operator", Assert.Single(refused.Skipped).Reason, StringComparison.Ordinal);
        Assert.False(refused.IsComplete);
    }

    [Fact]
    public async Task Quotas_are_reported_while_growth_would_reach_them_and_when_they_are_reached()
    {
        Define = definition => definition.Options.MemoryLimitBytes = 96 << 20;
        FilesOf(2).CapacityBytes = 1 << 30;
        await StartAsync();
        StartWriter(i => Store.FillAsync($"key{i}", 4 << 10), pauseMs: 10);

        Diagnosis growing = await Client.ExpectAsync([DiskQuota], d => d.Has(DiskQuota, Warning, 2));
        Assert.DoesNotContain(growing.Findings, finding => finding.Kind == MemoryQuota);
        Assert.All(growing.Findings, f => Assert.Matches("/s it rejects writes in .* 'kv' grows fastest", f.Evidence));
        await Client.ExpectHealthyAsync(Checkup.Quick with { Horizon = TimeSpan.FromSeconds(1) });

        await StopWritersAsync();
        await Client.ExpectHealthyAsync();
        FilesOf(2).CapacityBytes = 200 << 20;
        await Client.ExpectAsync([DiskQuota], d => d.Has(DiskQuota, Critical, 2));
    }

    [Fact]
    public async Task A_custom_engines_memory_quota_that_rejects_writes_is_critical()
    {
        Define = definition => definition.Options.MemoryLimitBytes = 16 << 20;
        await StartAsync(new ObservedEngines(() => { }));

        await Wait.UntilAsync(async () =>
        {
            KeyValueBatch batch = Enumerable.Range(0, 1000)
                .Aggregate(new KeyValueBatch(), (all, _) => all.Put(Guid.NewGuid().ToByteArray(), default));
            return (await Store.TryWriteAsync(batch)).Reason == Replication.RejectReason.MemoryFull;
        });

        await Client.ExpectAsync([MemoryQuota], d => d.Findings.Count(finding => finding.Severity == Critical) == 3);
    }
}
