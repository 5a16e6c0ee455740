using Recipes;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Scaling;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class RecordFindingTests : DoctorTest
{
    [Fact]
    public async Task A_rollout_and_a_rollback_of_a_state_machine_keep_the_nodes_ready_and_are_findings()
    {
        HashSet<int> updated = [];
        Define = node =>
        {
            if (updated.Contains(node.Options.NodeId.Value))
            {
                node.StateMachines.Add("new", new Counter());
            }
        };
        await StartAsync();

        await ToggleAsync(3);
        await Client.ExpectAsync([NoLeader, DormantGroup], d => d.Has(DormantGroup, Severity.Warning, 1, 2));
        await UntilAsync(Cluster.Transports[3].Services.IsReadyAsync);
        await ToggleAsync(2);
        await ToggleAsync(1);
        await Client.ExpectHealthyAsync();

        await ToggleAsync(3);
        Diagnosis diagnosis =
            await Client.ExpectAsync([DormantGroup, NoFaultTolerance], d => d.Has(DormantGroup, Severity.Warning, 3));
        Assert.Equal(["new"], diagnosis.Only(DormantGroup).Groups);

        // The peers tell node 3 that the group has a leader, and that it votes there.
        Replication.GroupId id = Cluster[1].FindGroup("new")!.Id;
        await UntilAsync(async () =>
        {
            using CancellationTokenSource limit = new(TimeSpan.FromSeconds(5));
            return await Cluster[3].Leaders.AskAsync([new(1)], [id, new(7)], limit.Token) is [var reply]
                && reply.AsVoter.SetEquals([id]);
        });

        async Task ToggleAsync(int node)
        {
            updated.SymmetricExceptWith([node]);
            await Cluster[node].DisposeAsync();
            await Cluster.StartNodesAsync(node);
            await UntilAsync(Cluster.Transports[node].Services.IsReadyAsync);
        }
    }

    [Fact]
    public async Task A_declaration_of_a_deleted_store_is_a_finding_until_the_store_is_created()
    {
        bool declares = false;
        Define = node =>
        {
            if (declares)
            {
                node.KeyValueStores.Add("extra");
            }
        };
        await StartAsync();
        await Growth.RepeatAsync(() => Client.CreateStoreAsync("extra"));
        await Cluster[3].DisposeAsync();
        await Growth.RepeatAsync(() => Client.DeleteStoreAsync("extra"));

        declares = true;
        await Cluster.StartNodesAsync(3);

        await Client.ExpectAsync([DeletedStore], d => d.Has(DeletedStore, Severity.Critical, 3));
        await Growth.RepeatAsync(() => Cluster[3].CreateStoreAsync("extra"));
        await Client.ExpectHealthyAsync();
        await Growth.RepeatAsync(() => Cluster[3].KeyValueStore("extra").GetStringAsync("k"));
    }

    [Fact]
    public async Task A_pinned_group_with_fewer_voters_is_a_finding_until_it_is_unpinned()
    {
        Define = node => node.KeyValueStores.Add("small");
        await StartAsync();
        await Client.ExpectHealthyAsync();
        await Growth.RepeatAsync(() => Client.ChangeMembershipAsync("small", new() { Removed = [new(3)] }));

        Diagnosis diagnosis = await Client.ExpectAsync([PinnedGroup, NoFaultTolerance]);

        Assert.Equal("Run 'replication store update small --replicas all'.", diagnosis.Only(PinnedGroup).Remedy);
        await Growth.RepeatAsync(() => Cluster[1].ClusterCalls.UnpinAsync("small", default));
        await Client.ExpectHealthyAsync();
    }
}
