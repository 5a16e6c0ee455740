using System.Text.Json;
using Replication;
using Replication.Faster.Tests.Compatibility;
using Replication.FixtureWriter;
using Replication.Hosting;
using Replication.Raft.Primitives;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

if (args is not [string live, string output, string libraries])
{
    Console.Error.WriteLine("Run write-fixture COMMIT instead of this program.");
    return 2;
}

#if REVISIONS
await TokenFixtureWriter.WriteAsync($"{output}-tokens");
#endif
#if CLUSTER
await new ClusterFixtureWriter($"{live}-cluster", $"{output}-cluster").WriteAsync();
#endif
#if RECOVERY
await new RecoveryFixtureWriter($"{live}-recovery", $"{output}-recovery", libraries).WriteAsync();
#endif
#if SERVICE
await new ServiceFixtureWriter($"{live}-service", $"{output}-service").WriteAsync();
#endif
#if SITUATIONS
await Replication.FixtureWriter.Situations.SituationTable.WriteAsync($"{live}-situations", $"{output}-situations");
#endif

FixtureCluster cluster = new(live, day: 0);
ClusterMember[] members = [.. Nodes.Select(node => new ClusterMember(node, new Uri($"http://127.0.0.1:700{node}")))];
foreach (NodeId node in Nodes)
{
    DataDirectory.Initialize(cluster.FilesOf(node), ClusterId, node, members, Guid.NewGuid());
}

await cluster.StartAsync();
RememberPeers();
foreach (ReplicaHost each in cluster.Hosts)
{
    await each.CreateGroupAsync(new("created-store", GroupKind.KeyValueStore) { Members = members });
    await each.CreateGroupAsync(new("created-machine", GroupKind.StateMachine) { StateMachineType = MachineType });
    await each.CreateGroupAsync(new(RemovedGroup, GroupKind.ReplicatedLog));
}

ReplicaHost host = cluster.Hosts[0];
List<SessionWrite> sessionWrites = [];
foreach (GroupDescription group in host.ListGroups())
{
    string name = group.Status.Name;
    await WriteEveryCommandAsync(name, group.Kind, first: 0);
    if (!name.StartsWith("small-", StringComparison.Ordinal))
    {
        await cluster.WriteAsync(name, 50, bytes: 70_000);
        await Wait.UntilAsync(() => !cluster.Hosts.Any(each => each.Status(name).CheckpointId == LogId.Zero));

        await WriteEveryCommandAsync(name, group.Kind, first: 6);
    }
}

await Task.WhenAll(cluster.Hosts.Select(each => each.RemoveGroupAsync(RemovedGroup)));
sessionWrites.RemoveAll(write => write.Group == RemovedGroup);
List<string>[] contents = await Task.WhenAll(cluster.Hosts.Select(ReadAllAsync));
FixtureManifest manifest = new(contents[0], sessionWrites);
#if REVISIONS
manifest = manifest with { History = await FixtureHistory.ReadAllAsync(host) };
#endif
#if STREAMS
manifest = manifest with { Streams = await FixtureStreams.ReadAllAsync(host) };
#endif

// Node 3 is copied while it runs idle, which gives the files that a killed process leaves.
Copy("node3");
await cluster.DisposeAsync();
Copy("node1");
Copy("node2");
File.WriteAllText(Path.Combine(output, ManifestName), JsonSerializer.Serialize(manifest));
return 0;

async Task WriteEveryCommandAsync(string group, GroupKind kind, int first)
{
    int[] sizes = [1, 31, 32, 255, 256, 1000, 4096, 5000];
    for (int i = 0; i < sizes.Length; i++)
    {
        await cluster.WriteAsync(group, first + i, sizes[i]);
    }

    ClientSession session;
    if (kind == GroupKind.KeyValueStore)
    {
        KeyValueStore store = host.KeyValueStore(group);
        RequireCommitted((await store.PutAsync(Key(first + 100), default)).Outcome);
        RequireCommitted((await store.DeleteAsync(Key(first / 2))).Outcome);
        RequireCommitted((await store.PutAsync(Key(200), Key(first))).Outcome);
        RequireCommitted((await store.CompareAndSetAsync(Key(200), Key(first), Key(first + 1))).Outcome);

        // This condition fails, and must fail again when the log is replayed.
        await store.CompareAndSetAsync(Key(200), Key(first), Key(first + 2));
#if REVISIONS
        await FixtureHistory.WriteEveryCommandAsync(store, first);
#endif
        session = await store.OpenSessionAsync();
    }
    else if (kind == GroupKind.ReplicatedLog)
    {
        RequireCommitted((await host.ReplicatedLog(group).TrimAsync(FirstLogPosition)).Outcome);
#if STREAMS
        await FixtureStreams.WriteEveryCommandAsync(host.ReplicatedLog(group), first);
#endif
        session = await host.ReplicatedLog(group).OpenSessionAsync();
    }
    else
    {
        session = await host.StateMachine<DigestMachine>(group).OpenSessionAsync();
    }

    string result = await cluster.WriteAsync(group, first + 20, 10, new RequestId(session.Id, 1, 0));
    sessionWrites.Add(new SessionWrite(group, first + 20, 10, session.Id, result));
}

// The network transport does this in its handshake. The in-memory one has no handshake.
void RememberPeers()
{
    foreach (DataDirectory self in cluster.Directories)
    {
        foreach (DataDirectory peer in cluster.Directories.Where(other => other != self))
        {
            self.TryAcceptPeer(peer.Identity.NodeId, peer.Identity.DirectoryId, peer.Boots);
        }
    }
}

void Copy(string node) => NodeFiles.Copy(Path.Combine(live, node), Path.Combine(output, node));
