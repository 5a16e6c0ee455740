using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc.Api.V1;
using Replication.Load.Measuring;

namespace Replication.Load.Systems;

/// <summary>Three nodes with mutual TLS between them and to their unary clients.</summary>
internal sealed class TlsSystem(LoadOptions options, string tool) : ILoadedSystem
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private readonly SslClientAuthenticationOptions _tls = new();
    private NodeCluster? _cluster;
    private int _leader = 1;

    public string Name => "Replication+TLS";

    public string Description => "mutual TLS";

    public IReadOnlyList<StoreCall> Operations => [StoreCall.Put, StoreCall.Get];

    public async Task StartAsync(string directory)
    {
        _cluster = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory,
            Assembly = tool,
            Scheme = "https",
            Options = ["--authority", At("ca.pem"), "--require-client-certificate", "true"],
            OptionsOf = id => ["--certificate", At($"node{id}.pem"), "--certificate-key", At($"node{id}.key")],
        });
        await ServerProcess.RunAsync(tool, "certs", "--output", directory, "--cluster-id", $"{_cluster.ClusterId}");
        _tls.ClientCertificateContext = SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile(At("client.pem"), At("client.key")), null, offline: true);
        _tls.CertificateChainPolicy =
            new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        _tls.CertificateChainPolicy.CustomTrustStore.ImportFromPemFile(At("ca.pem"));
        await _cluster.StartAllAsync();

        string At(string name) => Path.Combine(directory, name);
    }

    public async Task<IClients> ConnectAsync(Workload load)
    {
        Uri leader = await LeaderAsync();
        ReplicationCalls calls = new(load, [ClusterClient.Group], leader, Replication.ReadConsistency.Linearizable);
        return new GrpcClients([leader], options.Connections, calls.WriteAsync, calls.ReadAsync, _tls);
    }

    public ServerTimes Times() => new(
        new TimeSpan(_cluster!.NodeIds.Sum(id => _cluster[id].ProcessorTime.Ticks)), _cluster[_leader].ProcessorTime);

    public ValueTask DisposeAsync() => _cluster?.DisposeAsync() ?? default;

    private async Task<Uri> LeaderAsync()
    {
        using CancellationTokenSource limit = new(Patience);
        using GrpcUnary grpc = new(_cluster!.Addresses[1], Patience, _tls);
        StatusRequest request = new() { Group = ClusterClient.Group };
        while (true)
        {
            if (await grpc.CallAsync("replication.v1.KeyValue/Status", request, StatusResponse.Parser, limit.Token)
                is { Groups: [{ Leader.NodeId: > 0 and var leader }] })
            {
                _leader = leader;
                return _cluster.Addresses[leader];
            }

            await Task.Delay(20, limit.Token);
        }
    }
}
