using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Harness.Operations;
using Replication;

namespace Harness.Soak;

/// <summary>Clients that come and go. Each visit has its own connections, and uses one feature for some seconds.
/// Several leave without cleaning up.</summary>
internal sealed class Visitors(Site site, IReadOnlyList<Uri> etcdPorts)
{
    public const string Shared = "shop";
    public const string SharedPrefix = "views/";

    private static readonly TimeSpan Stay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Absence = TimeSpan.FromSeconds(10);
    private static readonly ByteString Pods = ByteString.CopyFromUtf8("pods/");

    public Task RunAsync(Failures failures, CancellationToken stop)
    {
        Dictionary<string, Func<ReplicationClient, CancellationToken, Task>> kinds = new()
        {
            ["watch"] = WatchAsync,
            ["scan"] = ScanAsync,
            ["lease"] = LeaseAsync,
            ["stream"] = StreamAsync,
            ["active-active"] = CountAsync,
            ["tenant"] = TenantAsync,
            ["etcd"] = (_, leave) => EtcdAsync(leave),
        };
        return Task.WhenAll(kinds.Select(kind => failures.RepeatAsync(kind.Key, () => VisitAsync(kind.Value), stop)));

        async Task VisitAsync(Func<ReplicationClient, CancellationToken, Task> visit)
        {
            await Task.Delay(2 * Absence * Random.Shared.NextDouble(), stop);
            using ReplicationClient client = new(site.ClientOptions("operator"));
            using CancellationTokenSource leave = new(Stay);
            try
            {
                await visit(client, leave.Token);
            }
            catch (Exception error) when (leave.IsCancellationRequested
                && error is OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled }
                    or WriteFailedException { Outcome: WriteOutcome.Indeterminate })
            {
                // The visit is over. A write that is cancelled after it was sent has an unknown outcome.
            }
        }
    }

    private static async Task WatchAsync(ReplicationClient client, CancellationToken leave)
    {
        PartitionedStore orders = await client.OpenPartitionedStoreAsync(Names.Partitioned, leave);
        await Task.WhenAll(Enumerable.Range(10, 50)
            .Select(n => client.KeyValueStore(Names.Store).WatchAsync(new(KeyRange.Prefix($"load/{n}")), leave))
            .Select(watch => watch.CountAsync(leave).AsTask())
            .Append(orders.WatchAsync(KeyRange.All, cancellationToken: leave).CountAsync(leave).AsTask()));
    }

    private static async Task ScanAsync(ReplicationClient client, CancellationToken leave) =>
        await client.KeyValueStore(Names.Store).EnumerateAsync(new RangeQuery(KeyRange.All), cancellationToken: leave)
            .Take(Random.Shared.Next(1, 3000)).CountAsync(leave);

    private static async Task LeaseAsync(ReplicationClient client, CancellationToken leave)
    {
        RemoteKeyValueStore store = client.KeyValueStore(Names.Store);
        await store.PutStringAsync($"presence/{Guid.NewGuid()}", "online", Absence, cancellationToken: leave);
        await store.OpenSessionAsync(Absence, leave);
        await using var held = await store.AcquireLockAsync($"job-{Guid.NewGuid()}", cancellationToken: leave);
        await Task.Delay(Timeout.Infinite, leave);
    }

    private static async Task StreamAsync(ReplicationClient client, CancellationToken leave)
    {
        IReplicatedLog log = client.ReplicatedLog(Names.Log);
        await using LogProducer producer = log.CreateProducer();
        for (int record = 0; record < 200; record++)
        {
            await producer.EnqueueAsync(Guid.NewGuid().ToByteArray(), leave);
        }

        await producer.FlushAsync(leave);
        await log.CreateConsumer("billing").RunAsync((_, _) => ValueTask.CompletedTask, leave);
    }

    private static async Task CountAsync(ReplicationClient client, CancellationToken leave)
    {
        for (int page = 0; page < 20; page++)
        {
            await client.KeyValueStore(Shared).IncrementAsync($"{SharedPrefix}{page}", cancellationToken: leave);
        }
    }

    private static async Task TenantAsync(ReplicationClient client, CancellationToken leave)
    {
        string name = $"tenant-{Guid.NewGuid():N}";
        await client.CreateStoreAsync(name, cancellationToken: CancellationToken.None);
        await client.KeyValueStore(name).PutStringAsync("a", "b", cancellationToken: CancellationToken.None);
        await Task.Delay(Stay, CancellationToken.None);
        await client.DeleteStoreAsync(name, cancellationToken: CancellationToken.None);
    }

    private async Task EtcdAsync(CancellationToken leave)
    {
        CertificateFiles files = site.ClientOptions("operator").CertificateFiles!;
        using GrpcChannel channel = GrpcChannel.ForAddress(
            etcdPorts[Random.Shared.Next(etcdPorts.Count)],
            new() { HttpHandler = MutualTls.HandlerOf(files), DisposeHttpClient = true });
        KV.KVClient kv = new(channel);
        using var watch = new Watch.WatchClient(channel).Watch(cancellationToken: leave);
        await watch.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Pods, RangeEnd = ByteString.CopyFromUtf8("pods0") } }, leave);
        LeaseGrantResponse lease =
            await new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 30 }, cancellationToken: leave);
        long revision = 0;
        for (int pod = 0; pod < 20; pod++)
        {
            PutRequest put = new() { Key = ByteString.CopyFromUtf8($"pods/{pod}"), Value = Pods, Lease = lease.ID };
            revision = (await kv.PutAsync(put, cancellationToken: leave)).Header.Revision;
        }

        await kv.CompactAsync(new() { Revision = revision - 19 }, cancellationToken: leave);
        await watch.ResponseStream.ReadAllAsync(leave).CountAsync(leave);
    }
}
