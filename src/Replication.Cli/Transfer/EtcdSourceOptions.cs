using System.CommandLine;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Replication.Cli.Commands;
using Replication.Etcd.Importing;
using Replication.Grpc;
using Replication.Grpc.Security;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Transfer;

/// <summary>The options that say how to reach the etcd cluster of an import.</summary>
internal static class EtcdSourceOptions
{
    private static readonly Option<string> Authority = CommandLine.Option(
        "--etcd-authority", "FILE", "the CA of etcd's certificate (default: the system's)", SettingText.Path);

    private static readonly Option<string> Certificate =
        CommandLine.Option("--etcd-certificate", "FILE", "a client certificate for etcd", SettingText.Path);

    private static readonly Option<string> Key =
        CommandLine.Option("--etcd-certificate-key", "FILE", "its private key", SettingText.Path);

    private static readonly Option<string> User =
        CommandLine.Option("--etcd-user", "NAME", "an etcd user who may read all keys", TransferCommand.Name);

    private static readonly Option<string> Password =
        CommandLine.Option("--etcd-password-file", "FILE", "that user's password", SettingText.Path);

    public static Option<string> Endpoint { get; } = CommandLine.Option(
        "--from-etcd", "ENDPOINT", "instead of a file, copy an etcd cluster into an empty store", text => text.Trim());

    public static Option[] All => [Endpoint, Authority, Certificate, Key, User, Password];

    public static EtcdSource Open(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        (string? user, string? passwordFile) = (parsed.GetValue(User), parsed.GetValue(Password));
        bool hasTlsFiles = (parsed.GetValue(Authority) ?? parsed.GetValue(Certificate)) is not null;
        Uri address = AddressOf(parsed.GetRequiredValue(Endpoint), hasTlsFiles ? "https" : "http");
        bool isPlain = address.Scheme == Uri.UriSchemeHttp;
        Refuse((user is null) != (passwordFile is null), "Give --etcd-user and --etcd-password-file together.");
        Refuse(isPlain && hasTlsFiles, "--from-etcd starts with http://, but certificates are given. Use https://.");
        Refuse(
            parsed.GetValue(Key) is not null && parsed.GetValue(Certificate) is null,
            "--etcd-certificate-key is set, but --etcd-certificate is not.");
        Refuse(
            isPlain && !Loopback.Contains(address) && !context.Settings.Network.AllowPlaintextBeyondLoopback,
            $"{address.Authority} would be read without TLS. Use https://, or --allow-plaintext-beyond-loopback true.");
        return new(address, context.Timeout, TlsOf(parsed))
        {
            Login = user is null ? null : (user, Read(parsed, Password, BoundedInput.Text)!.TrimEnd('\r', '\n')),
        };
    }

    // The message leaves the text out, because it may contain a password.
    private static Uri AddressOf(string text, string scheme)
    {
        string url = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
        return Uri.TryCreate(url, UriKind.Absolute, out Uri? address)
            && address is { Scheme: "http" or "https", UserInfo: "", PathAndQuery: "/" }
            && url.TrimEnd('/').EndsWith($":{address.Port}", StringComparison.Ordinal)
            ? address
            : throw new NodeException(
                ExitCode.BadSetting, "--from-etcd needs the host and port of one member, such as https://etcd1:2379.");
    }

    private static SslClientAuthenticationOptions TlsOf(ParseResult parsed)
    {
        SslClientAuthenticationOptions tls = new();
        if (Read(parsed, Authority, bytes => CertificateFormats.Certificates(bytes, null)) is { } roots)
        {
            tls.CertificateChainPolicy = new()
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            tls.CertificateChainPolicy.CustomTrustStore.AddRange(roots);
        }

        tls.ClientCertificateContext = Read(parsed, Certificate, bytes =>
        {
            var (leaf, others) = CertificateFormats.Chain(bytes, Read(parsed, Key, key => key), null);
            return SslStreamCertificateContext.Create(leaf, others, offline: true);
        });
        return tls;
    }

    private static T? Read<T>(ParseResult parsed, Option<string> option, Func<byte[], T> parse)
        where T : class
    {
        string? path = parsed.GetValue(option);
        try
        {
            return path is null ? null : parse(BoundedInput.Read(path));
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            ExitCode code = option == Password ? ExitCode.BadSetting : ExitCode.BadCertificate;
            throw new NodeException(code, $"{option.Name} '{path}' cannot be used: {e.Message}", e);
        }
    }

    private static void Refuse(bool isWrong, string message)
    {
        if (isWrong)
        {
            throw new NodeException(ExitCode.BadSetting, message);
        }
    }
}
