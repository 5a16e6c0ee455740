using System.Security.Cryptography.X509Certificates;
using Replication.Access;

namespace Replication.ProcessTests.Commands;

public sealed class AuthenticationCommandTests : ToolTestBase
{
    [Fact]
    public async Task A_development_cluster_enforces_a_policy_with_the_credentials_of_the_tool()
    {
        await SucceedAsync("certs", "--output", PathOf(""), "--nodes", "1", "--clients", "shop", "--region", "eu");
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(PathOf("shop.pem"));
        Assert.True(Principal.FromCertificate(certificate) is { CertificateNames: ["shop"], Region: "eu" });
        await File.WriteAllTextAsync(PathOf("ann"), await SucceedAsync("token", "ann", "--key", PathOf("token.key")));
        await File.WriteAllTextAsync(
            PathOf("policy.yaml"), """{version: 1, rules: [{principals: ["*"], stores: [kv], allow: [read]}]}""");

        await WithDevAsync(
            [
                "--nodes", "1", "--policy", PathOf("policy.yaml"), "--token-keys", PathOf("token.pem"),
                "--token-issuer", "dev", "--token-audience", "replication",
            ],
            () => FailAsync(9, "key 'a' in 'kv' by subject:ann", "put", "a", "1", "--token-file", PathOf("ann")));
    }
}
