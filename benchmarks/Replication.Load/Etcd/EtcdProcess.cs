using System.Diagnostics;
using Replication.Load.Delays;
using Replication.Load.Etcd.Api;
using Replication.Load.Systems;

namespace Replication.Load.Etcd;

/// <summary>One etcd node with durable storage and default timing.</summary>
internal sealed class EtcdProcess(int number, int peerPort, int clientPort, string directory, DelayInjector injector)
    : IDisposable
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1);
    private Process? _process;

    public string Name => $"n{number}";

    public string PeerAddress => injector.ForPeers(new Uri(PeerListener)).GetLeftPart(UriPartial.Authority);

    public Uri ClientAddress { get; } = new($"http://127.0.0.1:{clientPort}");

    public bool IsRunning => _process is { HasExited: false };

    public int ProcessId => _process!.Id;

    public string DataDirectory => Path.Combine(directory, Name);

    public TimeSpan ProcessorTime => ServerProcess.TimeOf(_process!);

    private string PeerListener => $"http://127.0.0.1:{peerPort}";

    public void Start(string cluster, string state = "new")
    {
        _process?.Dispose();
        _process = injector.Start(new ProcessStartInfo("etcd",
        [
            "--name", Name, "--data-dir", DataDirectory,
            "--listen-peer-urls", PeerListener, "--initial-advertise-peer-urls", PeerAddress,
            "--listen-client-urls", ClientAddress.GetLeftPart(UriPartial.Authority),
            "--advertise-client-urls", ClientAddress.GetLeftPart(UriPartial.Authority),
            "--initial-cluster", cluster, "--initial-cluster-state", state, "--logger", "zap", "--log-level", "error",
            "--log-outputs", Path.Combine(directory, Name + ".log"),
        ]));
    }

    /// <summary>Ends it with SIGKILL and waits until it is gone.</summary>
    public Task KillAsync(TimeSpan patience)
    {
        _process!.Kill();
        return _process.WaitForExitAsync().WaitAsync(patience);
    }

    /// <summary>Asks it what it is; null if it can't be asked.</summary>
    public async Task<StatusResponse?> TryStatusAsync()
    {
        using GrpcUnary grpc = new(ClientAddress, CallTimeout);
        using CancellationTokenSource limit = new(CallTimeout);
        try
        {
            return await grpc.CallAsync("etcdserverpb.Maintenance/Status", new StatusRequest(), StatusResponse.Parser,
                limit.Token);
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    public void Dispose()
    {
        if (IsRunning)
        {
            _process!.Kill();
            _process.WaitForExit();
        }

        _process?.Dispose();
    }
}
