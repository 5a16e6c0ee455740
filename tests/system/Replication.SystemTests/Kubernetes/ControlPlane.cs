using System.Diagnostics;
using System.Security.Cryptography;
using Replication.SystemTests.Etcd;

namespace Replication.SystemTests.Kubernetes;

/// <summary>etcd, kube-apiserver and kube-controller-manager on loopback. There is no kubelet, so no pod runs.
/// </summary>
public sealed class ControlPlane : IAsyncLifetime
{
    private readonly TemporaryDirectory _directory = new("replication-control-plane");
    private readonly Stack<(Process Process, Task<string> Log)> _servers = [];
    private RealEtcd? _etcd;

    private string Config => PathOf("kubeconfig");

    internal string[] KubectlOptions => [$"--kubeconfig={Config}", $"--cache-dir={PathOf("cache")}"];

    public async ValueTask InitializeAsync()
    {
        _etcd = new RealEtcd();
        await StartApiServerAsync(_etcd.Url);
        Start("kube-controller-manager", $"--kubeconfig={Config}", "--secure-port=0", "--leader-elect=false",
            "--controllers=serviceaccount,statefulset,job,disruption");
    }

    public ValueTask DisposeAsync()
    {
        while (_servers.TryPop(out (Process Process, Task<string> Log) server))
        {
            server.Process.Kill();
            server.Process.WaitForExit();
            server.Process.Dispose();
        }

        _etcd?.Dispose();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Starts only the API server, on the given etcd endpoints.</summary>
    internal async Task StartApiServerAsync(string etcd, params string[] options)
    {
        int port = FreePorts.Take(1)[0];
        await WriteCredentialsAsync(port);
        Start("kube-apiserver",
        [
            $"--etcd-servers={etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            $"--secure-port={port}", "--endpoint-reconciler-type=none", $"--cert-dir={_directory.Path}",
            $"--token-auth-file={PathOf("tokens.csv")}", "--service-cluster-ip-range=10.96.0.0/24",
            "--service-account-issuer=https://127.0.0.1", $"--service-account-key-file={PathOf("accounts.key")}",
            $"--service-account-signing-key-file={PathOf("accounts.key")}", .. options,
        ]);
        await UntilAsync(output => output == "ok", "get", "--raw=/readyz");
    }

    internal BackgroundProgram StartKubectl(params string[] arguments) =>
        new("kubectl", [.. KubectlOptions, .. arguments]);

    internal Task<ToolResult> KubectlAsync(string[] arguments, string input = "") =>
        Tool.RunAsync("kubectl", [.. KubectlOptions, .. arguments], input);

    /// <summary>Repeats a kubectl command until its output meets a condition.</summary>
    internal Task UntilAsync(Func<string, bool> condition, params string[] arguments) => ForAsync(
        async () =>
        {
            foreach ((Process process, Task<string> log) in _servers.Where(server => server.Process.HasExited))
            {
                Assert.Fail($"{process.StartInfo.FileName} exited: {await log}");
            }

            return await KubectlAsync(arguments);
        },
        result => condition(result.Output), $"kubectl {string.Join(' ', arguments)}");

    private async Task WriteCredentialsAsync(int port)
    {
        string token = RandomNumberGenerator.GetHexString(32);
        using RSA key = RSA.Create(2048);
        await File.WriteAllTextAsync(PathOf("accounts.key"), key.ExportRSAPrivateKeyPem());
        await File.WriteAllTextAsync(PathOf("tokens.csv"), $"{token},admin,admin,system:masters\n");
        await File.WriteAllTextAsync(Config, $$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{ name: test, context: { cluster: test, user: admin } }]
            users: [{ name: admin, user: { token: "{{token}}" } }]
            clusters:
              - name: test
                cluster: { server: "https://127.0.0.1:{{port}}", certificate-authority: apiserver.crt }
            """);
    }

    private void Start(string program, params string[] arguments)
    {
        Process process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true })!;
        _servers.Push((process, process.StandardError.ReadToEndAsync()));
    }

    private string PathOf(string name) => Path.Combine(_directory.Path, name);
}
