using System.Diagnostics;
using Google.Protobuf;
using Grpc.Net.Client;
using Replication.Etcd.Protocol;

namespace Replication.ProcessTests.Support;

/// <summary>An etcd process on loopback. It always has a port without TLS.</summary>
internal sealed class RealEtcd : IDisposable
{
    private readonly TemporaryDirectory _directory = new("replication-etcd");
    private readonly Process _process;
    private readonly GrpcChannel _channel;

    public RealEtcd(params string[] options)
    {
        int[] ports = [.. FreePorts.Take(3)];
        (Address, TlsAddress) = ($"http://127.0.0.1:{ports[0]}", $"https://127.0.0.1:{ports[1]}");
        string clients = options.Contains("--cert-file") ? $"{Address},{TlsAddress}" : Address;
        string peer = $"http://127.0.0.1:{ports[2]}";
        _process = Process.Start("etcd",
        [
            "--data-dir", Path.Combine(_directory.Path, "data"), "--listen-client-urls", clients,
            "--advertise-client-urls", clients, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", $"default={peer}", "--logger", "zap",
            "--log-outputs", Path.Combine(_directory.Path, "log"), .. options,
        ]);
        _channel = GrpcChannel.ForAddress(Address, new()
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false },
            MaxReceiveMessageSize = null,
        });
    }

    public string Address { get; }

    public string TlsAddress { get; }

    public KV.KVClient Kv => new(_channel);

    public Lease.LeaseClient Leases => new(_channel);

    public async Task<RangeResponse> ReadAllAsync() => await Kv.RangeAsync(
        new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) });

    public Task WaitAsync() => PassesAsync(ReadAllAsync);

    /// <summary>Puts random bytes. Each character of the key is one byte.</summary>
    public async Task PutAsync(string key, long lease = 0, int bytes = 8)
    {
        byte[] value = new byte[bytes];
        Random.Shared.NextBytes(value);
        ByteString name = ByteString.CopyFrom(key, System.Text.Encoding.Latin1);
        await Kv.PutAsync(new() { Key = name, Value = ByteString.CopyFrom(value), Lease = lease });
    }

    public async Task<long> GrantAsync(long seconds) => (await Leases.LeaseGrantAsync(new() { TTL = seconds })).ID;

    public async Task ControlAsync(params string[] arguments)
    {
        using Process tool = Process.Start(
            new ProcessStartInfo("etcdctl", ["--endpoints", Address, "--command-timeout=50s", .. arguments])
            {
                RedirectStandardOutput = true,
            })!;
        await tool.WaitForExitAsync();
        Assert.Equal(0, tool.ExitCode);
    }

    public void Dispose()
    {
        _channel.Dispose();
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _directory.Dispose();
    }
}
