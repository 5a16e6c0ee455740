using System.Net;
using Replication.Backup;
using Replication.Cluster.Levels;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Doctor;
using Replication.Grpc.Tests.Security;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;
using static Replication.Grpc.Tests.Placement.PlacedGroups;

namespace Replication.Grpc.Tests.Recovering;

/// <summary>Nodes that a recovery names as lost, but that run.</summary>
[Trait("Size", "Large")]
public sealed class ReturningNodeTests : IAsyncLifetime
{
    private const string Store = "kv";

    private readonly TestAuthority _authority = new();
    private readonly Guid _id = Guid.NewGuid();
    private readonly List<ReplicationClient> _clients = [];
    private readonly string _backups = Directory.CreateTempSubdirectory("replication-returning-").FullName;
    private ClusterMember[] _members = [];
    private TestCluster _cluster = null!;

    // These apply to the node that starts next.
    private bool _isCutOff;
    private Func<PeerMessage, bool>? _passes;

    private bool UsesTls => _members[0].Address.Scheme == "https";

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _clients.ForEach(client => client.Dispose());
        _authority.Dispose();
        Directory.Delete(_backups, recursive: true);
    }

    [Theory]
    [InlineData("http", true)]
    [InlineData("https", false)]
    public async Task The_majority_stops_for_good_when_it_meets_a_recovered_minority(string scheme, bool writes)
    {
        await StartAsync(3, scheme);
        await RestartAsync(1, isCutOff: true);
        await RetryAsync(() => writes ? PutAsync(2, "beyond") : _cluster[2].ReadBarrierAsync(Store));
        await RetryAsync(() => _cluster[3].ReadBarrierAsync(Store));
        await RecoverAsync(via: 1, 2, 3);

        await RestartAsync(1);

        foreach (int node in (int[])[2, 3])
        {
            string reason = await StopOfAsync(node);
            Assert.Contains("declared lost by recovery 1", reason, StringComparison.Ordinal);
            Assert.Contains(writes ? "survivors lack, in: kv." : "no writes beyond", reason, StringComparison.Ordinal);
            IFileSystem disk = ((InMemoryFileSystem)_cluster.Disks[node]).CrashClone();
            Assert.Equal(reason, Assert.Throws<DataDirectoryException>(() => Open(disk, node)).Message);
            Assert.Equal(writes ? [Store] : [], DataDirectoryInspection.Read(disk).Stop!.WritesBeyondCut);
        }

        Assert.Equal("first", await GetAsync(1));
    }

    [Fact]
    public async Task Overridden_nodes_keep_their_writes_and_serve_and_the_doctor_reports_two_clusters()
    {
        await StartAsync(3);
        await RestartAsync(1, isCutOff: true);
        await RetryAsync(() => PutAsync(2, "beyond"));
        await RecoverAsync(via: 1, 2, 3);
        await RestartAsync(1);

        foreach (int node in (int[])[2, 3])
        {
            await StopOfAsync(node);
            DeclaredLoss.Read(_cluster.Disks[node], 1).Override().Write(_cluster.Disks[node], 1);
        }

        await _cluster.StartNodesAsync(2, 3);

        Assert.Equal([2, 3], (await FindAsync(FindingKind.TwoClusters, found => found.Nodes.Count == 2, 1)).Nodes);
        await UntilAsync(() => _cluster[2].Recovery.Contacts.Rivals is [{ Node.Value: 1 }]);
        await RestartAsync(2);
        Assert.Equal([new(1)], _cluster[2].Recovery.Overridden);
        Assert.Equal([2, 3], (await Connect(1).Recovery.CancelAsync(default)).LostNodes);
        Assert.Equal(("first", "beyond", "beyond"), (await GetAsync(1), await GetAsync(2), await GetAsync(3)));
    }

    [Fact]
    public async Task After_a_recovery_on_both_sides_both_keep_serving_and_the_doctor_says_only_that()
    {
        await StartAsync(2);
        await RestartAsync(1, isCutOff: true);
        await Task.WhenAll(RecoverAsync(via: 1, 2), RecoverAsync(via: 2, 1));
        await RestartAsync(1);
        await RetryAsync(() => PutAsync(2, "other"));

        // They dial each other for as long as any group lists both, such as one without a survivor.
        await UntilAsync(() =>
        {
            _cluster.Transports.Values.ToList().ForEach(transport => transport.SetMembers(_members));
            return Task.FromResult(_members.All(each => _cluster[each.NodeId.Value].Recovery.Contacts.Rivals is [_]));
        });

        Assert.Equal(("first", "other"), (await GetAsync(1), await GetAsync(2)));
        Finding finding = Assert.Single((await Connect(1, 2).ExamineAsync()).Findings);
        Assert.Equal((FindingKind.TwoClusters, Severity.Critical), (finding.Kind, finding.Severity));
    }

    [Fact]
    public async Task A_cluster_that_is_restored_under_the_same_id_stops_nobody_and_is_reported()
    {
        await StartAsync(3);
        DirectoryBackupStorage backups = new(_backups);
        await RetryAsync(() => _cluster[1].BackupAsync(backups));
        await _cluster[1].DisposeAsync();
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(backups, disk, _id, _members[0]);
        await using TestCluster restored = new(_members[..1]) { Id = _id, NewDisk = _ => disk };

        await restored.StartNodesAsync(1);

        await FindAsync(FindingKind.TwoClusters, found => found.Nodes.Count == 2, 1);
        await RetryAsync(() => PutAsync(2, "original"));
        Assert.Equal("original", await GetAsync(3));
        Assert.Null(restored[1].Fault);
    }

    [Fact]
    public async Task A_repeat_refuses_nodes_that_have_returned_and_a_cancel_keeps_their_writes()
    {
        await StartAsync(5);
        await InterruptAsync(RecoveryStage.Fence, 3, 4, 5);
        await _cluster.StartNodesAsync(3, 4, 5);
        await RetryAsync(() => PutAsync(3, "late"));

        ClusterException repeat = await Assert.ThrowsAsync<ClusterException>(() => RecoverAsync(via: 1));
        Finding finding = await FindAsync(
            FindingKind.UnfinishedRecovery, found => found.Evidence.Contains("3, 4, 5", StringComparison.Ordinal), 2);
        CancelRecoveryResponse cancel = await Connect(2).Recovery.CancelAsync(default);

        Assert.Contains("but it responds. To keep it and its writes", repeat.Message, StringComparison.Ordinal);
        Assert.EndsWith("the earlier recovery is still unfinished.", repeat.Message, StringComparison.Ordinal);
        Assert.StartsWith("Do this first: run 'replication recover --cancel", finding.Remedy, StringComparison.Ordinal);
        Assert.Equal([3, 4, 5], cancel.AdmittedNodes);
        await RestartAsync(1);
        Assert.Equal(("late", "late"), (await GetAsync(1), await GetAsync(2)));
        Assert.True((await Connect(1).Recovery.CancelAsync(default)).Unchanged);
    }

    [Fact]
    public async Task Once_a_survivor_holds_its_replicas_a_cancel_is_refused_and_a_returning_node_stops()
    {
        await StartAsync(4);
        await InterruptAsync(RecoveryStage.Hold, 3, 4);

        ClusterException cancel =
            await Assert.ThrowsAsync<ClusterException>(() => Connect(2).Recovery.CancelAsync(default));
        await _cluster.StartNodesAsync(3);

        Assert.Contains("no longer be cancelled", cancel.Message, StringComparison.Ordinal);
        Assert.Contains("had no plan yet", await StopOfAsync(3), StringComparison.Ordinal);
        Finding finding = await FindAsync(FindingKind.UnfinishedRecovery, _ => true, 2);
        Assert.EndsWith("run 'replication recover --lost-nodes 3,4'.", finding.Remedy, StringComparison.Ordinal);
        await RecoverAsync(via: 2, 3, 4);
        Assert.Equal("first", await GetAsync(2));
    }

    [Fact]
    public async Task A_connection_from_before_the_recovery_ends_so_that_the_handshake_can_tell_the_node()
    {
        await StartAsync(2);

        _cluster[1].Definition.Directory.Refuse([new(2)]);

        await UntilFailureAsync(_cluster.Transports[2], peer: 1, "declared lost");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_copy_of_a_directory_at_another_address_does_not_lock_out_the_original(bool originalRuns)
    {
        await StartAsync(2);
        InMemoryFileSystem copy = ((InMemoryFileSystem)_cluster.Disks[2]).CrashClone();
        await (originalRuns ? Task.CompletedTask : _cluster[2].DisposeAsync().AsTask());
        await using (TestCluster clone = new(_members)
        {
            Id = _id,
            NewDisk = _ => copy,
            ConfigureTransport = (_, options) => options.Listen = new(IPAddress.Loopback, 0),
        })
        {
            await clone.StartNodesAsync(2);
            await (originalRuns
                ? UntilFailureAsync(clone.Transports[2], peer: 1, "two nodes run from copies")
                : clone.Transports[2].WhenConnectedTo(new(1)).WaitAsync(Patience));
        }

        await (originalRuns ? Task.CompletedTask : _cluster.StartNodesAsync(2));
        await RestartAsync(1);

        await RetryAsync(() => PutAsync(2, "both"));
        Assert.Equal("both", await GetAsync(1));
    }

    private static Task UntilFailureAsync(GrpcTransport transport, int peer, string reason) => UntilAsync(
        () => transport.LastFailureOf(new(peer))?.Contains(reason, StringComparison.Ordinal) == true);

    // Every node then has the record and the whole log.
    private async Task StartAsync(int nodes, string scheme = "http")
    {
        _members = TestCluster.OnLoopback(nodes, scheme);
        _cluster = new(_members)
        {
            Id = _id,
            ConfigureTransport = Configure,
            WrapTransport = inner => _passes is { } passes ? new DamageFindingTests.Filter(inner, passes) : inner,
        };
        int[] all = [.. Enumerable.Range(1, nodes)];
        await _cluster.StartNodesAsync(all);
        await UntilAsync(() => all.All(node =>
            SavedRecord.Read(_cluster.Disks[node], 1) is { Catalog.HasRecord: true } saved
            && saved.Placement.HasRecord
            && _cluster[node].FindGroup(Store)?.Gate?.Format >= GroupFormat.Recorded));
        await RetryAsync(() => PutAsync(1, "first"));
        await Task.WhenAll(all.Select(GetAsync));
    }

    private void Configure(int node, GrpcTransportOptions options)
    {
        if (UsesTls)
        {
            options.Certificate = _authority.IssueNode(_id, node);
            options.Authorities.Add(_authority.Certificate);
            options.RequireClientCertificate = false;
        }

        if (_isCutOff)
        {
            options.Listen = new(IPAddress.Loopback, 0);
            foreach (ClusterMember peer in _members.Where(member => member.NodeId.Value != node))
            {
                options.PeerAddresses[peer.NodeId] = new UriBuilder(peer.Address) { Port = FreePorts.Take(1)[0] }.Uri;
            }
        }
    }

    private async Task RestartAsync(int node, bool isCutOff = false, Func<PeerMessage, bool>? passes = null)
    {
        await _cluster[node].DisposeAsync();
        (_isCutOff, _passes) = (isCutOff, passes);
        await _cluster.StartNodesAsync(node);
        (_isCutOff, _passes) = (false, null);
    }

    // Only node 1 begins the stage, and then restarts.
    private async Task InterruptAsync(RecoveryStage stage, params int[] lost)
    {
        await Task.WhenAll(lost.Select(node => _cluster[node].DisposeAsync().AsTask()));
        await RestartAsync(1, passes: message => message is not RecoveryMessage { Packet: var packet }
            || (RecoveryCodec.Read(packet) as StageRequest)?.Stage != stage);
        Task run = RecoverAsync(via: 1, lost);
        await UntilAsync(() => _cluster[1].Recovery.Progress is { IsUnfinished: true } progress
            && progress.IsPastCancel == (stage == RecoveryStage.Hold));
        await RestartAsync(1);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => run);
    }

    private async Task RecoverAsync(int via, params int[] lost) =>
        await _cluster[via].Recovery.RecoverAsync(new([.. lost.Select(id => new NodeId(id))], _id), default);

    private async Task<string> StopOfAsync(int node)
    {
        ReplicaHost host = _cluster[node];
        await UntilAsync(() => host.Fault is not null);
        await host.DisposeAsync();
        return Assert.IsType<DataDirectoryException>(host.Fault).Message;
    }

    private DataDirectory Open(IFileSystem disk, int node) => DataDirectory.Open(disk, _id, new(node));

    private async Task PutAsync(int node, string value) => await _cluster[node].OpenStore(Store).PutAsync("k", value);

    private async Task<string?> GetAsync(int node)
    {
        string? value = null;
        await RetryAsync(async () => value = await _cluster[node].OpenStore(Store).GetStringAsync("k"));
        return value;
    }

    private ReplicationClient Connect(params int[] nodes)
    {
        ReplicationClientOptions options = new() { CallTimeout = Patience, ConnectTimeout = Patience };
        Array.ForEach(nodes, node => options.Endpoints.Add(_members[node - 1].Address));
        _clients.Add(new(options));
        return _clients[^1];
    }

    private async Task<Finding> FindAsync(FindingKind kind, Func<Finding, bool> condition, int endpoint)
    {
        ReplicationClient client = Connect(endpoint);
        Finding? found = null;
        await UntilAsync(async () =>
        {
            Diagnosis diagnosis = await client.ExamineAsync(Checkup.Quick with { ComparesData = false });
            found = diagnosis.Findings.FirstOrDefault(finding => finding.Kind == kind && condition(finding));
            return found is not null;
        });
        return found!;
    }
}
