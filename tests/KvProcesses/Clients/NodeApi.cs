using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Replication;
using Replication.Grpc.Api.V1;
using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;

namespace KvProcesses.Clients;

/// <summary>Asks one node and no other, in the words of the public .proto. Callable from any thread.</summary>
/// <param name="nodeId">The node.</param>
/// <param name="address">Where it listens.</param>
/// <param name="group">The store.</param>
public sealed class NodeApi(int nodeId, Uri address, string group) : IDisposable
{
    private const int ScanItems = 1000;
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ScanTimeout = TimeSpan.FromSeconds(30);
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
    {
        // Given an HttpClient, the channel has no reconnect backoff, so the next call reaches a restarted node.
        HttpClient = new HttpClient(new SocketsHttpHandler { ConnectTimeout = CallTimeout, UseProxy = false }),
        DisposeHttpClient = true,
        MaxReceiveMessageSize = null,
    });

    private KeyValue.KeyValueClient Store => new(_channel);

    private Membership.MembershipClient Members => new(_channel);

    /// <summary>Asks what the node is.</summary>
    /// <returns>Null if it can't be asked now.</returns>
    public async Task<NodeView?> TryViewAsync() =>
        await TryCallAsync(call => Store.StatusAsync(new StatusRequest { Group = group }, call))
            .ConfigureAwait(false) is { Groups: [var status] } response ? ToView(response, status) : null;

    /// <summary>Asks who belongs to the group, as far as this node knows.</summary>
    /// <returns>Null if it can't be asked now.</returns>
    public async Task<MembersView?> TryMembersAsync() =>
        await TryCallAsync(call => Members.GetMembersAsync(new GetMembersRequest { Group = group }, call))
            .ConfigureAwait(false) is { Groups: [var members] } ? ToView(members) : null;

    /// <summary>Reads every key from this replica alone, at the level ConsistentPrefix.</summary>
    /// <returns>The keys in order.</returns>
    /// <exception cref="RpcException">A call failed or timed out.</exception>
    public async IAsyncEnumerable<KeyValueItem> ScanAsync()
    {
        ByteString from = ByteString.Empty;
        while (true)
        {
            using CancellationTokenSource limit = new(ScanTimeout);
            ScanRequest request =
                new() { Group = group, From = from, Limit = ScanItems, Level = ReadLevel.ConsistentPrefix };
            ScanResponse response = await Store
                .ScanAsync(request, cancellationToken: limit.Token).ConfigureAwait(false);
            foreach (ScanItem item in response.Items)
            {
                yield return new KeyValueItem
                {
                    Key = item.Key.Memory,
                    Value = item.Value.Memory,
                    Version =
                    new LogIndex(item.Version)
                };
            }

            if (!response.HasMore || response.Items.Count == 0)
            {
                yield break;
            }

            // The smallest key behind the last one.
            from = ByteString.CopyFrom([.. response.Items[^1].Key.Span, 0]);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _channel.Dispose();

    private static async Task<T?> TryCallAsync<T>(Func<CallOptions, AsyncUnaryCall<T>> call)
        where T : class
    {
        using CancellationTokenSource limit = new(CallTimeout);
        try
        {
            return await call(new CallOptions(cancellationToken: limit.Token)).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            return null;
        }
    }

    private MembersView ToView(GroupMembers members) => new()
    {
        NodeId = nodeId,
        Leader = members.Leader?.NodeId ?? 0,
        Voters = [.. members.Members.Where(m => m.Role != Member.Types.Role.Learner).Select(m => m.NodeId)],
        Learners = [.. members.Members.Where(m => m.Role == Member.Types.Role.Learner).Select(m => m.NodeId)],
        IsJoint = members.Outgoing.Count > 0,
        IsChanging = members.Changing,
    };

    private NodeView ToView(StatusResponse response, GroupStatus status) => new()
    {
        NodeId = nodeId,
        Uptime = TimeSpan.FromMilliseconds(response.UptimeMs),
        IsLeader = status.Role == GroupStatus.Types.Role.Leader,
        Leader = status.Leader?.NodeId ?? 0,
        Term = status.Term,
        CommitIndex = status.CommitIndex,
        AppliedIndex = status.Applied?.Index ?? 0,
        LastIndex = status.Last?.Index ?? 0,
        CompactedIndex = status.CompactedIndex,
        LogBytes = status.LogBytes,
        Fault = response.Fault,
    };
}
