using Replication.Cli.Settings;
using Replication.Grpc;

namespace Replication.Cli;

/// <summary>Maps the certificate options to the library, and its certificate errors to an exit code.</summary>
internal static class Tls
{
    /// <summary>Returns the certificate files; null for plain text.</summary>
    public static CertificateFiles? FilesOf(NodeSettings settings, bool isClient = false)
    {
        CertificateFiles files = settings.Certificates;
        if (files.CertificatePath is not null)
        {
            Refuse(files.AuthorityPath is null, "--authority is missing: no peer's certificate could be checked.");
            return files;
        }

        Refuse(files.KeyPath is not null, "--certificate-key is set, but --certificate is not.");
        Refuse((files.Password ?? files.PasswordPath) is not null, "A password is set, but --certificate is not.");
        Refuse(files.AuthorityPath is not null && !isClient, "--authority is set, but --certificate is not.");
        return files.AuthorityPath is null ? null : files;
    }

    /// <summary>Creates a transport or a client, which loads the files.</summary>
    public static T Create<T>(Func<T> create)
    {
        try
        {
            return create();
        }
        catch (ArgumentException e) when (IsCertificateError(e))
        {
            throw new NodeException(ExitCode.BadCertificate, e.Message, e);
        }
    }

    public static bool IsCertificateError(ArgumentException error) =>
        error.Message.StartsWith(nameof(GrpcTransportOptions.Certificate), StringComparison.Ordinal);

    private static void Refuse(bool isWrong, string message)
    {
        if (isWrong)
        {
            throw new NodeException(ExitCode.BadCertificate, message);
        }
    }
}
