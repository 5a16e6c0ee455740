namespace Replication.SystemTests.Etcd;

/// <summary>One etcd process on loopback, which never compacts by itself.</summary>
internal sealed class RealEtcd : IDisposable
{
    private readonly TemporaryDirectory _directory = new("replication-etcd");
    private readonly BackgroundProgram _process;

    public RealEtcd()
    {
        string peer = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        _process = new("etcd", $"--data-dir={_directory.Path}", "--auto-compaction-retention=0",
            $"--listen-client-urls={Url}", $"--advertise-client-urls={Url}", $"--listen-peer-urls={peer}",
            $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}");
    }

    public string Url { get; } = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";

    public void Kill() => _process.Kill();

    public void Dispose()
    {
        _process.Dispose();
        _directory.Dispose();
    }
}
