using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Remote;
using Replication.Grpc.Tests.Scaling;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Testing.Simulation;
using static Replication.Grpc.Doctor.FindingKind;
using static Replication.Grpc.Doctor.Severity;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class AvailabilityFindingTests : DoctorTest
{
    [Fact]
    public async Task Each_lost_node_is_reported_with_what_it_costs_and_the_findings_end_with_their_cause()
    {
        await StartAsync();
        await Client.ExpectHealthyAsync();

        // Until the founders have agreed on the record, the right remedy is recover-quorum.
        await Wait.UntilAsync(() => Cluster[1].Placement.View.Placement.HasRecord);
        await Cluster[3].DisposeAsync();
        Diagnosis one = await Client.ExpectAsync(
            [UnreachableNode, NoFaultTolerance],
            d => d.Has(UnreachableNode, Critical, 3) && d.Has(NoFaultTolerance, Warning));
        Assert.Equal(
            "Writes stop if one of nodes 1, 2 fails. Working voters: 2 of 3; node 3 is unreachable.",
            one.Only(NoFaultTolerance).Evidence);
        Assert.Equal([3], Assert.Single(one.Skipped).Nodes);
        Assert.Equal([1, 2], Assert.Single(one.Comparisons).Equal);

        await Cluster[2].DisposeAsync();
        Diagnosis two = await Client.ExpectAsync([NoLeader, UnreachableNode]);
        Assert.Equal([2, 3], two.Findings.SelectMany(finding => finding.Nodes));
        Assert.Contains("Working voters: 1 of 3", two.Only(NoLeader).Evidence, StringComparison.Ordinal);
        Assert.All(two.Findings, each => Assert.EndsWith("--lost-nodes 2,3'.", each.Remedy, StringComparison.Ordinal));
        Assert.Empty(Assert.Single(two.Comparisons).Equal);

        await Cluster[1].DisposeAsync();
        ReplicationException error = await Assert.ThrowsAsync<ReplicationException>(() => Client.ExamineAsync());
        Assert.StartsWith("Cannot reach", error.Message, StringComparison.Ordinal);

        await Cluster.StartNodesAsync(1, 2, 3);
        await Client.ExpectHealthyAsync();
    }

    [Fact]
    public async Task A_node_that_only_its_peers_cannot_reach_is_cut_off_and_falls_behind()
    {
        TcpRelay[] relays = [.. Members.Select(member => new TcpRelay(member.Address.Port))];
        Configure = (node, options) => Array.ForEach(
            node == 3 ? [1, 2] : [3], (int peer) => options.PeerAddresses[new(peer)] = relays[peer - 1].Address);
        await StartAsync();
        await Client.ExpectHealthyAsync();

        Array.ForEach(relays, relay => relay.IsFrozen = true);
        await Store.FillAsync("missed");

        Diagnosis diagnosis = await Client.ExpectAsync(
            [UnreachableNode, NoFaultTolerance, LaggingReplica],
            d => d.Has(UnreachableNode, Critical, 3) && d.Has(LaggingReplica, Warning, 3));
        Assert.Contains(
            "no contact with the leader", diagnosis.Only(UnreachableNode).Evidence, StringComparison.Ordinal);
        await Task.WhenAll(relays.Select(relay => relay.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task A_node_that_only_the_doctor_cannot_reach_costs_no_tolerance()
    {
        Uri unused = TestCluster.OnLoopback(1)[0].Address;
        Configure = (_, options) => options.AdvertisedAddresses[new(3)] = unused;
        await StartAsync();

        await Client.ExpectAsync([UnreachableNode], d => d.Has(UnreachableNode, Warning, 3));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_address_that_leads_to_another_node_is_wrong_unless_it_could_be_a_balancer(bool isDirect)
    {
        await using TcpRelay relay = new(Members[1].Address.Port);
        Configure = (_, options) => options.AdvertisedAddresses[new(3)] = isDirect ? Members[1].Address : relay.Address;
        await StartAsync();

        Diagnosis diagnosis = await Client.ExpectAsync([UnreachableNode], d => d.Has(UnreachableNode, Warning, 3));

        Assert.EndsWith("leads to node 2.", diagnosis.Only(UnreachableNode).Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_whose_address_is_also_listed_for_an_earlier_one_is_healthy()
    {
        Configure = (_, options) => options.AdvertisedAddresses[new(2)] = Members[2].Address;
        await StartAsync();

        await Client.ExpectAsync([UnreachableNode], d => d.Has(UnreachableNode, Warning, 2));
    }

    [Fact]
    public async Task Behind_a_load_balancer_only_proven_faults_are_findings()
    {
        await using TcpRelay balancer = new(Members[1].Address.Port);
        Configure = (_, options) =>
            Array.ForEach(Members, member => options.AdvertisedAddresses[member.NodeId] = balancer.Address);
        await StartAsync();
        using ReplicationClient balanced =
            new(new() { Endpoints = { balancer.Address }, ConnectTimeout = Wait.Patience });

        Diagnosis healthy = await balanced.ExpectAsync([]);
        Assert.False(healthy.IsComplete);
        Assert.Equal([1, 3], healthy.Skipped.Where(check => check.Groups is []).SelectMany(check => check.Nodes));

        // The dashboard's survey uses the peers' own addresses.
        var transport = (GrpcTransport)Cluster[2].Definition.Transport;
        Surveys.Survey survey = await transport.Services.SurveyAsync(Wait.Patience, default);
        Assert.Equal([1, 2, 3], survey.Nodes.Select(node => node.Report?.NodeId));

        await Cluster[3].DisposeAsync();
        await balanced.ExpectAsync([UnreachableNode, NoFaultTolerance], d => d.Has(UnreachableNode, Critical, 3));

        // Node 2 cannot tell this from being cut off.
        await Cluster[1].DisposeAsync();
        await balanced.ExpectAsync([UnreachableNode], d => d.Has(UnreachableNode, Critical, 2));
    }

    [Fact]
    public async Task A_node_that_returns_after_its_removal_is_reported()
    {
        ClientOptions.Endpoints.Add(Members[2].Address);
        await StartAsync();
        await Client.ExpectHealthyAsync();
        await Cluster[3].DisposeAsync();
        foreach (string group in await Client.GetGroupsAsync())
        {
            await Client.ChangeMembershipAsync(group, new() { Removed = [new(3)] });
        }

        await Cluster.StartNodesAsync(3);

        Diagnosis diagnosis =
            await Client.ExpectAsync([NoFaultTolerance, NotAMember], d => d.Has(NotAMember, Warning, 3));
        Assert.Contains("delete its data directory", diagnosis.Only(NotAMember).Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Endpoints_of_two_clusters_are_refused()
    {
        ClusterMember[] strangers = TestCluster.OnLoopback(1);
        await using TestCluster other = new(strangers) { Id = Guid.NewGuid() };
        await other.StartNodesAsync(1);
        ClientOptions.Endpoints.Add(strangers[0].Address);
        await StartAsync();

        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(() => Client.ExamineAsync());

        Assert.Contains("belong to different clusters", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_commit_rule_that_needs_every_node_leaves_no_tolerance()
    {
        Define = definition => definition.Options.CommitRule = CopyRule.Parse("copies=3");
        await StartAsync();

        Diagnosis diagnosis = await Client.ExpectAsync(
            [NoFaultTolerance], d => d.Has(NoFaultTolerance, Warning) && d.IsComplete);
        Assert.Equal(
            "Writes stop if one of nodes 1, 2, 3 fails. Working voters: 3 of 3. The commit rule is 'copies=3'.",
            diagnosis.Only(NoFaultTolerance).Evidence);

        await Cluster[3].DisposeAsync();
        await Client.ExpectAsync([UnreachableNode, NoFaultTolerance], d => d.Has(NoFaultTolerance, Critical));
    }

    [Fact]
    public async Task A_replica_that_waits_for_a_snapshot_lags()
    {
        Define = definition =>
        {
            (definition.Options.CheckpointLogBytes, definition.Options.LogBytesMax) = (64 << 10, 1 << 20);
            definition.Options.SnapshotBytesPerSecondMax = 64 << 10;
        };
        await StartAsync();

        // Values that compress would arrive too soon.
        byte[] value = new byte[256 << 10];
        new Random(1).NextBytes(value);
        for (byte i = 1; i <= 16; i++)
        {
            byte[] key = [i];
            await Wait.UntilAsync(async () => (await Store.PutAsync(key, value)).Revision > 0);

            // Node 2 must not fall behind the log too: the later writes would wait a minute for its snapshot.
            await Growth.RepeatAsync(() => Cluster[2].ReadBarrierAsync("kv"));
        }

        await RestartBehindTheLogAsync(() => Store.FillAsync("big", 256 << 10), "kv");

        Diagnosis diagnosis = await Client.ExpectAsync(
            [LaggingReplica, NoFaultTolerance],
            d => d.Has(LaggingReplica, Warning, 3)
                && d.Only(LaggingReplica).Evidence.EndsWith("needs a snapshot.", StringComparison.Ordinal));
        Assert.EndsWith("The replica is behind.", Assert.Single(diagnosis.Skipped).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_stopped_after_a_failed_flush_is_unreachable()
    {
        await StartAsync();

        FaultsOf(3).FailOn(call => call.Operation == FileOperation.Sync, 0, DiskError.InputOutput);
        await Store.FillAsync("k");

        await Client.ExpectAsync([UnreachableNode, NoFaultTolerance], d => d.Has(UnreachableNode, Critical, 3));
    }
}
