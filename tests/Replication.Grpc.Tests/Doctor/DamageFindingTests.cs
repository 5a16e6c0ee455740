using System.Security.Cryptography;
using Replication.Grpc.Doctor;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Transport;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class DamageFindingTests : DoctorTest
{
    private static readonly byte[] Key = [1];
    private volatile bool _mayRepair;

    [Fact]
    public async Task A_damaged_replica_is_reported_and_avoided_until_it_is_repaired()
    {
        Define = node => (node.Options.CheckpointLogBytes, node.Options.ScrubInterval) =
            (64 << 10, TimeSpan.FromMilliseconds(50));
        Decorate = inner => new Filter(inner, message => _mayRepair || message is not SnapshotRequest);
        await StartAsync();
        await PutAsync(Store);
        string folder = DirectoryLayout.StateOf(GroupId.FromName("kv"));
        await Wait.UntilAsync(() =>
        {
            foreach (string name in FilesOf(3).List(folder).Where(name => Path.GetExtension(name) == ".table"))
            {
                FilesOf(3).Delete($"{folder}/{name}");
            }

            return Task.FromResult(Cluster[3].Status("kv").Damage is not null);
        });

        Diagnosis diagnosis = await Client.ExpectAsync([DamagedData, NoFaultTolerance]);
        Assert.True(diagnosis.Has(DamagedData, Severity.Critical, 3));
        Assert.Contains(folder, diagnosis.Only(DamagedData).Evidence, StringComparison.Ordinal);

        // This client knows only the damaged node.
        ReplicationClientOptions options = new() { ConnectTimeout = Wait.Patience };
        options.Endpoints.Add(Members[2].Address);
        using ReplicationClient client = new(options);
        RemoteKeyValueStore remote = client.KeyValueStore("kv");
        Assert.True((await remote.GetAsync(Key, ReadConsistency.ConsistentPrefix)).Found);
        await remote.WatchAsync(new ChangeQuery(KeyRange.All)).FirstAsync();
        await PutAsync(remote);

        _mayRepair = true;
        await Wait.UntilAsync(() => Cluster[3].Status("kv").Damage is null);
        await Client.ExpectHealthyAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_file_that_a_start_needs_is_reported_while_it_cannot_be_read(bool isDenied)
    {
        Define = node => node.Options.ScrubInterval = TimeSpan.FromMilliseconds(50);
        await StartAsync();
        StorageFailedException error = new("Failed.", isDenied ? new UnauthorizedAccessException() : new IOException());
        FaultsOf(3).FailOn(
            call => call is { Operation: FileOperation.Read, Path: "identity" } && !_mayRepair ? throw error : false,
            0, DiskError.InputOutput);

        FindingKind kind = isDenied ? InaccessibleFile : DamagedData;
        Diagnosis diagnosis = await Client.ExpectAsync([kind]);
        Assert.True(diagnosis.Has(kind, Severity.Critical, 3));
        Assert.Contains("'identity'", diagnosis.Only(kind).Evidence, StringComparison.Ordinal);

        _mayRepair = true;
        await Wait.UntilAsync(
            () => Cluster[3].Scrub is { DamagedFile: null, AccessProblem: null });
        await Client.ExpectHealthyAsync();
    }

    private static Task PutAsync(IKeyValueStore store) => Wait.UntilAsync(async () =>
        (await store.TryPutAsync(Key, RandomNumberGenerator.GetBytes(100 << 10))).Outcome == WriteOutcome.Committed);

    internal sealed class Filter(ITransport inner, Func<PeerMessage, bool> passes) : DelegatingTransport(inner)
    {
        public override void Send(NodeId receiver, PeerMessage message)
        {
            if (passes(message))
            {
                base.Send(receiver, message);
            }
        }
    }
}
