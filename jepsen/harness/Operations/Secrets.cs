using Replication;

namespace Harness.Operations;

/// <summary>The certificates, the policy and the master key, which all clusters of a run share.</summary>
/// <param name="shell">Runs the commands.</param>
/// <param name="clusters">The ids of the clusters.</param>
/// <param name="hasTls">Whether the nodes have TLS and a policy.</param>
internal sealed class Secrets(Shell shell, IReadOnlyList<Guid> clusters, bool hasTls)
{
    public const string KeyFile = "master.key";

    // A replacement needs the certificate of its new id.
    private const int NodeCertificates = 100;
    private int _authority;

    public bool IsEncrypted { get; private set; }

    /// <summary>Gets whether the nodes of one cluster may operate the others, as a pair's must.</summary>
    public bool NodesAreAdmins { get; init; }

    public string Scheme => hasTls ? "https" : "http";

    /// <summary>Gets the option for commands that read or write backups, with a leading space.</summary>
    public string KeyOption => IsEncrypted ? $" --encryption-key {KeyFile}" : "";

    public async Task CreateAsync()
    {
        if (!hasTls)
        {
            return;
        }

        await IssueAsync();
        await TrustAsync(_authority);
        await InstallAsync();
        await CreateKeyAsync();
        string admins = NodesAreAdmins ? "operators, nodes" : "operators";
        await shell.RunAsync($$"""
            install_file policy.yaml <<'END'
            version: 1
            principals:
              operators: [{{Certificates("operator")}}]
              nodes: [{{Certificates("node/*")}}]
              application: [{certificate: client}, {subject: monitor}]
            rules:
              - {principals: [{{admins}}], stores: ["*"], allow: [read, write, admin]}
              - {principals: [nodes, application], stores: ["*"], allow: [read, write]}
            END
            """);

        string Certificates(string holder) =>
            string.Join(", ", clusters.Select(id => $"{{certificate: \"replication://{id}/{holder}\"}}"));
    }

    /// <summary>Creates the master key, which each node uses from its next start.</summary>
    public async Task CreateKeyAsync()
    {
        await shell.RunAsync($"replication keys create {KeyFile}");
        IsEncrypted = true;
    }

    /// <summary>Replaces the authority and all certificates, in the three steps of the manual.</summary>
    public async Task ReplaceAuthorityAsync()
    {
        await IssueAsync();
        await TrustAsync(_authority - 1, _authority);
        await ReloadAsync();
        await InstallAsync();
        await ReloadAsync();
        await TrustAsync(_authority);
        await ReloadAsync();
    }

    public string NodeOptions(Guid cluster, string node) =>
        ((hasTls ? $"{TlsOptions(cluster, $"node{node}")} --policy policy.yaml" : "") + KeyOption).Trim();

    public string OperatorOptions(Guid cluster) => hasTls ? TlsOptions(cluster, "operator") : "";

    public CertificateFiles? FilesOf(Guid cluster, string holder) => !hasTls ? null : new()
    {
        AuthorityPath = Path.Combine(shell.Directory, "ca.pem"),
        CertificatePath = Path.Combine(shell.Directory, $"{PathOf(cluster, holder)}.pem"),
        KeyPath = Path.Combine(shell.Directory, $"{PathOf(cluster, holder)}.key"),
    };

    private string TlsOptions(Guid cluster, string holder) =>
        $"--authority ca.pem --certificate {PathOf(cluster, holder)}.pem "
        + $"--certificate-key {PathOf(cluster, holder)}.key";

    private string PathOf(Guid cluster, string holder) => $"certs/{clusters.ToList().IndexOf(cluster)}/{holder}";

    private async Task IssueAsync()
    {
        _authority++;
        for (int i = 0; i < clusters.Count; i++)
        {
            await shell.RunAsync(
                $"replication certs --output certs{_authority}/{i} --cluster-id {clusters[i]} "
                + $"--nodes {NodeCertificates}{(i == 0 ? "" : $" --ca certs{_authority}/0")}");
        }
    }

    private Task<string> TrustAsync(params int[] authorities) =>
        shell.RunAsync($"cat {string.Join(' ', authorities.Select(n => $"certs{n}/0/ca.pem"))} | install_file ca.pem");

    // As Kubernetes updates a mounted secret.
    private Task<string> InstallAsync() =>
        shell.RunAsync($"ln -s certs{_authority} certs.new && mv -T certs.new certs");

    private Task<string> ReloadAsync() => shell.RunAsync("reload && sleep 2");
}
