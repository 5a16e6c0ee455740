using Grpc.Core;
using Replication.Etcd.Protocol;

namespace Replication.Grpc.Tests.Etcd;

/// <summary>A raw watch stream.</summary>
internal sealed class WatchProbe(Watch.WatchClient client, Metadata? headers = null) : IDisposable
{
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call = client.Watch(headers);

    public Task SendAsync(WatchRequest request) => _call.RequestStream.WriteAsync(request);

    public Task RequestProgressAsync() => SendAsync(new() { ProgressRequest = new() });

    public Task CloseAsync() => _call.RequestStream.CompleteAsync();

    public async Task<WatchResponse> CreateAsync(string key, WatchCreateRequest? request = null)
    {
        await SendAsync(new() { CreateRequest = new(request ?? new()) { Key = EtcdCluster.Bytes(key) } });
        WatchResponse response = await NextAsync();
        Assert.True(response.Created, response.ToString());
        return response;
    }

    public async Task<WatchResponse> NextAsync()
    {
        Assert.True(await _call.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
        return _call.ResponseStream.Current;
    }

    public void Dispose() => _call.Dispose();
}
