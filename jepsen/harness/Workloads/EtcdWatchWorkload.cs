using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Harness.Drivers;
using Replication.Testing.Checkers;

namespace Harness.Workloads;

/// <summary>Puts, and etcd watch streams that ask for progress while their watches catch up.</summary>
/// <remarks><see cref="Models.WatchProgressCheck"/> describes the history.</remarks>
internal sealed class EtcdWatchWorkload : IWorkload
{
    // The first key is rarely written, so that its watch gets periodic notifications.
    private static readonly string[] Names = ["rare", "w1", "w2", "w3"];
    private readonly EtcdRegisters _registers = new(isSerializable: false);
    private long _lastValue;
    private long _recentRevision = 1;

    public string Model => "watch-progress";

    public NodeProgram Program => NodeProgram.Etcd;

    public Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        if (client.Number < 2 || client.Random.Next(0, 12) == 0)
        {
            long recent = Volatile.Read(ref _recentRevision);
            long[] starts = [.. Names.Select(_ => Math.Max(2, recent + client.Random.Next(0, 300) - 290))];
            return WatchAsync(client, starts, TimeSpan.FromSeconds(client.Number < 2 ? 11 : 0.5), cancellationToken);
        }

        string key = Names[client.Random.Next(0, 2000) == 0 ? 0 : client.Random.Next(1, Names.Length)];
        long value = Interlocked.Increment(ref _lastValue);
        return client.WriteAsync("write", HistoryValue.FromText(key), value, async () =>
        {
            Receipt receipt = await _registers.WriteAsync(client, key, value, cancellationToken);
            Volatile.Write(ref _recentRevision, receipt.Position);
            return receipt;
        });
    }

    // Replaying everything also reveals the writes whose outcome was unknown.
    public Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken) => WatchAsync(
        client, [.. Names.Select(_ => 2L)], TimeSpan.FromSeconds(5), cancellationToken, mustReach: _recentRevision);

    public IEnumerable<Access> AccessesOf(Operation operation) => operation.F == "watch"
        ? Names.Select(name => new Access(HistoryValue.FromText(name), true))
        : [new Access(operation.Key, false)];

    private static Task WatchAsync(
        WorkloadClient client, long[] starts, TimeSpan duration, CancellationToken stop, long mustReach = 0)
    {
        HistoryValue watches = HistoryValue.FromList(
            [.. Names.Zip(starts, (name, start) => HistoryValue.FromList(HistoryValue.FromText(name), start))]);
        return client.ReadAsync("watch", default, async () =>
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
            limit.CancelAfter(duration);
            int node = client.Targets.Nodes[client.Random.Next(0, client.Targets.Nodes.Count)];
            List<WatchResponse> received =
                await ReceiveAsync(client.Targets.Driver.HttpAddressOf(node), starts, limit.Token);
            return received.Exists(each => mustReach == 0 || (each.WatchId < 0 && each.Header.Revision >= mustReach))
                ? new Answer(HistoryValue.FromList([.. received.SelectMany(EntriesOf)]), node)
                : throw new TimeoutException($"The stream of node {node} made no progress.");
        }, watches);
    }

    private static async Task<List<WatchResponse>> ReceiveAsync(Uri node, long[] starts, CancellationToken stop)
    {
        using SocketsHttpHandler handler = new() { UseProxy = false };
        using GrpcChannel channel = GrpcChannel.ForAddress(node, new() { HttpHandler = handler });
        using var call = new Watch.WatchClient(channel).Watch(cancellationToken: stop);
        List<WatchResponse> received = [];

        // A stream always ends with an error, from its time limit or a fault. What arrived before still counts.
        await Task.WhenAll(SendAsync(), ReadAsync()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return received;

        async Task SendAsync()
        {
            foreach ((string name, long start) in Names.Zip(starts))
            {
                WatchCreateRequest create =
                    new() { Key = ByteString.CopyFromUtf8(name), StartRevision = start, ProgressNotify = true };
                await call.RequestStream.WriteAsync(new() { CreateRequest = create }, stop);
            }

            while (true)
            {
                await call.RequestStream.WriteAsync(new() { ProgressRequest = new() }, stop);
                await Task.Delay(25, stop);
            }
        }

        async Task ReadAsync()
        {
            await foreach (WatchResponse response in call.ResponseStream.ReadAllAsync(stop))
            {
                received.Add(response);
            }
        }
    }

    private static IEnumerable<HistoryValue> EntriesOf(WatchResponse response) => response switch
    {
        { Canceled: true } => throw new InvalidDataException($"The server canceled a watch: {response}"),
        { Created: true } => [HistoryValue.FromList(response.WatchId)],
        { Events.Count: 0 } => [HistoryValue.FromList(response.WatchId, response.Header.Revision)],
        _ => response.Events.Select(change =>
            HistoryValue.FromList(response.WatchId, change.Kv.ModRevision, Keys.Number(change.Kv.Value.Memory))),
    };
}
