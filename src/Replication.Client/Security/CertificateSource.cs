using System.Collections;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Replication.Primitives;

namespace Replication.Grpc.Security;

/// <summary>Holds the last valid credentials, combined from options and files. Thread-safe.</summary>
internal sealed class CertificateSource
{
    private readonly BlockingWork _disk = new();
    private readonly TlsCredentials _configured;
    private readonly CertificateFiles? _files;
    private readonly Action<TlsCredentials> _validate;
    private readonly ILogger _logger;
    private volatile TlsCredentials _current;
    private byte[]?[] _loaded = [];
    private string? _lastError;

    /// <summary>Loads and validates the credentials.</summary>
    /// <param name="configured">The certificates that the options hold directly.</param>
    /// <param name="files">The files that add to them.</param>
    /// <param name="validate">Throws <see cref="ArgumentException"/> for credentials that must not be used.</param>
    /// <param name="logger">Receives the results of reloads.</param>
    /// <exception cref="ArgumentException">A file cannot be used, or validation failed.</exception>
    public CertificateSource(
        TlsCredentials configured, CertificateFiles? files, Action<TlsCredentials> validate, ILogger logger)
    {
        (_configured, _current, _files, _validate, _logger) = (configured, configured, files?.Copy(), validate, logger);
        if (_files is null)
        {
            validate(configured);
            return;
        }

        if (Conflict(_files, configured) is { } conflict)
        {
            throw new ArgumentException(conflict);
        }

        LoadIfChanged(_files);
    }

    public TlsCredentials Current => _current;

    /// <summary>Gets why the last reload failed; null if it did not.</summary>
    public string? Problem => _lastError;

    /// <summary>Reads the files again.</summary>
    /// <returns>False if they are unusable. That is logged, and the previous credentials stay.</returns>
    public Task<bool> ReloadAsync(CancellationToken cancellationToken) => _files is null
        ? Task.FromResult(true)
        : _disk.RunAsync(() => Reload(_files), cancellationToken).WaitAsync(cancellationToken);

    private static string? Conflict(CertificateFiles files, TlsCredentials configured) => files switch
    {
        { CertificatePath.Length: > 0 } when configured.Certificate is not null =>
            "Certificate and CertificateFiles.CertificatePath are both set. Set only one.",
        { Password.Length: > 0, PasswordPath.Length: > 0 } =>
            "CertificateFiles.Password and PasswordPath are both set. Set only one.",
        { KeyPath.Length: > 0, CertificatePath: null or "" } =>
            "CertificateFiles.KeyPath is set, but CertificatePath is not.",
        _ => null,
    };

    private bool Reload(CertificateFiles files)
    {
        try
        {
            if (LoadIfChanged(files))
            {
                X509Certificate2? own = _current.Certificate;
                _logger.CertificatesReloaded(own?.SerialNumber ?? "none", _current.Authorities.Count);
            }

            _lastError = null;
            return true;
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            if (_lastError != e.Message)
            {
                _lastError = e.Message;
                _logger.CertificateReloadFailed(e.Message);
            }

            return false;
        }
    }

    // Contents are compared because timestamps and change notifications miss swapped symbolic links.
    private bool LoadIfChanged(CertificateFiles files)
    {
        (byte[]? chain, byte[]? key) = (Read(files.CertificatePath), Read(files.KeyPath));
        (byte[]? secret, byte[]? roots) = (Read(files.PasswordPath), Read(files.AuthorityPath));
        byte[]?[] contents = [chain, key, secret, roots];
        if (StructuralComparisons.StructuralEqualityComparer.Equals(contents, _loaded))
        {
            return false;
        }

        string? password = secret is null ? files.Password : BoundedInput.Text(secret).TrimEnd('\r', '\n');
        X509Certificate2Collection authorities = roots is null
            ? []
            : Explained($"'{files.AuthorityPath}'", () => CertificateFormats.Certificates(roots, null));
        string source = $"'{files.CertificatePath}'" + (key is null ? "" : $" with key '{files.KeyPath}'");
        TlsCredentials loaded = Explained(source, () =>
        {
            (X509Certificate2? leaf, X509Certificate2Collection others) =
                chain is null ? (_configured.Certificate, []) : CertificateFormats.Chain(chain, key, password);
            return new TlsCredentials(
                leaf, [.. others, .. _configured.Intermediates], [.. authorities, .. _configured.Authorities]);
        });
        _validate(loaded);
        (_current, _loaded) = (loaded, contents);
        return true;

        byte[]? Read(string? path) =>
            string.IsNullOrEmpty(path) ? null : Explained($"'{path}'", () => files.Read(path));
    }

    private static T Explained<T>(string source, Func<T> load)
    {
        try
        {
            return load();
        }
        catch (Exception e) when (e is CryptographicException or IOException or UnauthorizedAccessException
            or ArgumentException or NotSupportedException)
        {
            throw new ArgumentException($"Certificate loading failed for {source}: {e.Message}", e);
        }
    }
}
