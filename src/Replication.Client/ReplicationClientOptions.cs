using System.ComponentModel;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Configuration;
using Replication.Grpc;

namespace Replication;

/// <summary>The settings of a <see cref="ReplicationClient"/>, which validates and copies them.</summary>
public sealed class ReplicationClientOptions
{
    /// <summary>
    /// Gets the addresses of some or all nodes: <c>http://host:port</c> or <c>https://host:port</c>. At least one.
    /// </summary>
    /// <remarks>The leader and the other members are discovered through any of them. Watches and reads below
    /// linearizable go to the first one until a ready node is measured to be clearly nearer.</remarks>
    public IList<Uri> Endpoints { get; private set; } = [];

    /// <summary>Gets or sets whether the client also uses the members and leaders that nodes name. If false, it
    /// connects only to <see cref="Endpoints"/>, which forward writes to the leader.</summary>
    /// <value>The default value is true.</value>
    public bool DiscoverMembers { get; set; } = true;

    /// <summary>Gets or sets how long a call may take in all, retries included.</summary>
    /// <value>The default value is 10 s. From 10 ms to 10 min.</value>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets or sets the timeout of one attempt of a read, or of a write with a request id. Other writes get at
    /// least half of the remaining time. An attempt that is still transferring data may continue until
    /// <see cref="CallTimeout"/>.</summary>
    /// <value>The default value is 2 s. From 10 ms to 10 min.</value>
    public TimeSpan AttemptTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>Gets or sets how long a connection may take to open, TLS included.</summary>
    /// <value>The default value is 1 s. From 10 ms to 60 s.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets or sets the number of connections to each node. Calls use them in turn, in runs of up to 64 small
    /// calls.</summary>
    /// <value>The default value is 1. From 1 to 64.</value>
    public int ConnectionsPerNode { get; set; } = 1;

    /// <summary>Gets the trusted root certificates; empty for the system's.</summary>
    public X509Certificate2Collection Authorities { get; private set; } = [];

    /// <summary>Gets or sets the client certificate, with its private key; null for none.</summary>
    public X509Certificate2? Certificate { get; set; }

    /// <summary>Gets the intermediate certificates that are sent with <see cref="Certificate"/>.</summary>
    public X509Certificate2Collection IntermediateCertificates { get; private set; } = [];

    /// <summary>Gets or sets files that supply <see cref="Certificate"/> and add to <see cref="Authorities"/>.
    /// </summary>
    /// <value>Null by default. They are read again for each new connection; invalid changes are ignored.</value>
    public CertificateFiles? CertificateFiles { get; set; }

    /// <summary>Gets or sets a JWT bearer token to send with every call.</summary>
    public string? Token { get; set; }

    /// <summary>Gets or sets a file with the token. It is read again at most once a second.</summary>
    public string? TokenFile { get; set; }

    /// <summary>Gets or sets a source of the token. It is called concurrently, for every new request or stream, so it
    /// should cache its result. If it throws, the call is retried as if the node were unreachable.</summary>
    public Func<CancellationToken, ValueTask<string>>? TokenProvider { get; set; }

    /// <summary>Gets or sets the cluster whose node certificates are accepted for any host name; null to check host
    /// names instead.</summary>
    /// <value>Null by default.</value>
    public Guid? ClusterId { get; set; }

    /// <summary>Gets or sets whether connections without TLS may leave this machine. Anyone on the network path can
    /// then read and change all data.</summary>
    /// <value>The default value is false.</value>
    public bool AllowPlaintextBeyondLoopback { get; set; }

    /// <summary>For the configuration binder only: detects values that it would silently skip.</summary>
    [ConfigurationKeyName(nameof(Endpoints))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? EndpointsSection
    {
        get => null;
        set => EndpointsError ??= ReplicationClientOptionsBinding.CheckEndpoints(value);
    }

    /// <inheritdoc cref="EndpointsSection"/>
    [ConfigurationKeyName(nameof(Certificate))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? CertificateSection
    {
        get => null;
        set => UnboundCertificateKey ??= ReplicationClientOptionsBinding.FindText(value);
    }

    /// <inheritdoc cref="EndpointsSection"/>
    [ConfigurationKeyName(nameof(Authorities))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? AuthoritiesSection
    {
        get => null;
        set => UnboundCertificateKey ??= ReplicationClientOptionsBinding.FindText(value);
    }

    /// <inheritdoc cref="EndpointsSection"/>
    [ConfigurationKeyName(nameof(CertificateFiles))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? CertificateFilesSection
    {
        get => null;
        set => UnboundCertificateKey ??= ReplicationClientOptionsBinding.FindText(value);
    }

    /// <summary>Gets the TLS options for a host name, if this client acts for a node. They replace the certificates
    /// here.</summary>
    internal Func<string, SslClientAuthenticationOptions>? NodeTls { get; init; }

    /// <summary>Gets why a configured endpoint could not be bound; null if all were.</summary>
    internal string? EndpointsError { get; private set; }

    /// <summary>Gets a configuration key that gives text where a certificate object is expected.</summary>
    internal string? UnboundCertificateKey { get; private set; }

    /// <summary>Copies the settings: what the user changes later has no effect on the copy.</summary>
    internal ReplicationClientOptions Copy()
    {
        ReplicationClientOptions copy = (ReplicationClientOptions)MemberwiseClone();
        copy.Endpoints = [.. Endpoints];
        copy.Authorities = new X509Certificate2Collection(Authorities);
        copy.IntermediateCertificates = new X509Certificate2Collection(IntermediateCertificates);
        return copy;
    }
}
