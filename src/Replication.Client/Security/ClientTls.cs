using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Security;

/// <summary>Secures the connections of one client. Each new connection uses the current certificate files.</summary>
internal sealed class ClientTls
{
    private readonly ReplicationClientOptions _options;
    private readonly TimeProvider _time;
    private readonly CertificateSource _source;
    private readonly TlsSettings _tls;

    /// <summary>Loads the certificates.</summary>
    /// <exception cref="ArgumentException">A certificate file cannot be used.</exception>
    public ClientTls(ReplicationClientOptions options, TimeProvider time, ILogger logger)
    {
        (_options, _time) = (options, time);
        TlsCredentials configured = new(options.Certificate, options.IntermediateCertificates, options.Authorities);
        _source = new CertificateSource(configured, options.CertificateFiles, Validate, logger);
        _tls = new TlsSettings(() => _source.Current, time, logger);
    }

    /// <summary>Performs the handshake. The result owns the connection; a failure closes it.</summary>
    public async Task<Stream> SecureAsync(Stream connection, string host, CancellationToken cancellationToken)
    {
        // If the files are slow to read, connect with the credentials that are already loaded.
        using CancellationTokenSource limit = new(_options.ConnectTimeout / 4, _time);
        await ((Task)_source.ReloadAsync(limit.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await HandshakeStream.AuthenticateAsync(
            connection,
            _options.NodeTls?.Invoke(host)
                ?? (_options.ClusterId is { } cluster ? _tls.ToCluster(host, cluster) : _tls.ToHost(host)),
            cancellationToken).ConfigureAwait(false);
    }

    // The chain is not checked: the nodes may trust other authorities than this client does.
    private void Validate(TlsCredentials credentials)
    {
        if (_options.Certificate is null && credentials.Certificate is { } loaded)
        {
            OwnCertificate.ValidateDates(loaded, _time.GetUtcNow());
        }
    }
}
