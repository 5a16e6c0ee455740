using System.ComponentModel;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Configuration;
using Replication.Raft.Primitives;

namespace Replication.Grpc;

/// <summary>The settings of a <see cref="GrpcTransport"/>. Its constructor validates them.</summary>
public sealed class GrpcTransportOptions
{
    /// <summary>Gets or sets where the node listens for peers and clients.</summary>
    /// <value>The default is the loopback address with a free port. Any other address needs a <see cref="Certificate"/>
    /// or <see cref="AllowPlaintextBeyondLoopback"/>.</value>
    [ConfigurationKeyName(nameof(ListenSection))] // A strict binder fails on this type; ListenSection takes the key.
    public IPEndPoint Listen { get; set; } = new(IPAddress.Loopback, 0);

    /// <summary>Gets the addresses at which this node dials peers instead of their member addresses, as behind a proxy
    /// or NAT.</summary>
    /// <value>Empty by default. Use <c>https</c> with a <see cref="Certificate"/>, and <c>http</c> without.</value>
    public IDictionary<NodeId, Uri> PeerAddresses { get; } = new Dictionary<NodeId, Uri>();

    /// <summary>Gets the addresses that clients are given instead of the member addresses.</summary>
    /// <value>Empty by default.</value>
    public IDictionary<NodeId, Uri> AdvertisedAddresses { get; } = new Dictionary<NodeId, Uri>();

    /// <summary>Gets or sets this node's certificate with its private key. Without it and without
    /// <see cref="CertificateFiles"/> the node uses plain text.</summary>
    /// <value>
    /// Null by default. It must allow server and client authentication and hold exactly one URI of the form
    /// <c>replication://CLUSTER/node/N</c> among its alternative names: the cluster id in lower case with hyphens, the
    /// node id in decimal.
    /// </value>
    public X509Certificate2? Certificate { get; set; }

    /// <summary>Gets the intermediate certificates that are sent with <see cref="Certificate"/>.</summary>
    public X509Certificate2Collection IntermediateCertificates { get; } = [];

    /// <summary>Gets or sets files that supply <see cref="Certificate"/> and add to <see cref="Authorities"/>.
    /// </summary>
    /// <value>Null by default. The node reads them again every 10 s, and ignores changes that are invalid.</value>
    public CertificateFiles? CertificateFiles { get; set; }

    /// <summary>Gets the trusted root certificates for peers and clients. A <see cref="Certificate"/> needs at least
    /// one.</summary>
    public X509Certificate2Collection Authorities { get; } = [];

    /// <summary>
    /// Gets or sets whether clients must show a certificate of one of the <see cref="Authorities"/>; peers always must.
    /// </summary>
    /// <value>The default value is null, with which a server that has TLS starts only if it has a policy in
    /// <see cref="Access"/>. Without a policy, false lets everyone who reaches the port read and write.</value>
    public bool? RequireClientCertificate { get; set; }

    /// <summary>Gets the access policy and token settings. Without a policy, callers may use all data.</summary>
    public AccessOptions Access { get; } = new();

    /// <summary>Gets or sets whether connections without TLS may leave this machine. Anyone on the network path can
    /// then read and change all data.</summary>
    /// <value>The default value is false. If true a warning is logged at each start.</value>
    public bool AllowPlaintextBeyondLoopback { get; set; }

    /// <summary>Gets or sets how long a connection to a peer may take to open, TLS and handshake included.</summary>
    /// <value>The default value is 2 s. From 50 ms to 60 s.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>Gets or sets the delay after the first failed attempt to connect to a peer. It doubles with each
    /// further failure.</summary>
    /// <value>The default value is 20 ms. From 1 ms to <see cref="ReconnectDelayMax"/>. Jitter shortens each delay by
    /// up to half.</value>
    public TimeSpan ReconnectDelayMin { get; set; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Gets or sets the longest delay between two attempts to connect to a peer.</summary>
    /// <value>The default value is 1 s. At most 60 s.</value>
    public TimeSpan ReconnectDelayMax { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets or sets how long a peer may be silent before it is pinged.</summary>
    /// <value>The default value is 1 s, which is also the shortest. At most 60 s.</value>
    public TimeSpan KeepAliveInterval { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets or sets how long the response to a ping may take before the connection is reopened.</summary>
    /// <value>The default value is 2 s. From 1 s to 60 s.</value>
    public TimeSpan KeepAliveTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Gets or sets the most messages that wait for one peer in each of its two queues; more are dropped and counted.
    /// </summary>
    /// <value>The default value is 65,536. At least 1.</value>
    public int QueueMessagesMax { get; set; } = 65_536;

    /// <summary>
    /// Gets or sets the most bytes of small messages (votes, heartbeats, replies) that wait for one peer.
    /// </summary>
    /// <value>The default value is 16 MiB. At least 64 KiB.</value>
    public long ControlQueueBytesMax { get; set; } = 16L << 20;

    /// <summary>Gets or sets the most bytes of entries and forwarded proposals that wait for one peer.</summary>
    /// <value>The default value is 64 MiB. At least 4 MiB, so that a batch of the largest size fits.</value>
    public long BulkQueueBytesMax { get; set; } = 64L << 20;

    /// <summary>Gets or sets how long running calls may continue when the transport is disposed.</summary>
    /// <value>The default value is 2 s. From 0 to 10 s.</value>
    public TimeSpan StopGrace { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>Gets or sets the most client connections that may make calls. Peers do not count.</summary>
    /// <value>The default value is 0, which derives it from the memory limit. On Linux, connections never get more than
    /// half of the available file descriptors.</value>
    public int MaxClientConnections { get; set; }

    /// <summary>Gets whether a node without peers opens no port at all.</summary>
    internal bool IsClosed { get; init; }

    /// <summary>For the configuration binder only: sets <see cref="Listen"/>.</summary>
    [ConfigurationKeyName(nameof(Listen))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? ListenSection
    {
        get => null;
        set => Listen = value is null ? Listen : GrpcTransportOptionsBinding.EndPoint(value, Listen);
    }

    /// <summary>For the configuration binder only: fills <see cref="PeerAddresses"/>.</summary>
    [ConfigurationKeyName(nameof(PeerAddresses))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? PeerAddressesSection
    {
        get => null;
        set => GrpcTransportOptionsBinding.Addresses(value, PeerAddresses);
    }

    /// <summary>For the configuration binder only: fills <see cref="AdvertisedAddresses"/>.</summary>
    [ConfigurationKeyName(nameof(AdvertisedAddresses))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? AdvertisedAddressesSection
    {
        get => null;
        set => GrpcTransportOptionsBinding.Addresses(value, AdvertisedAddresses);
    }

    /// <summary>For the configuration binder only: keeps a misplaced path from leaving TLS off.</summary>
    [ConfigurationKeyName(nameof(Certificate))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? CertificateSection
    {
        get => null;
        set => UnboundCertificateKey = string.IsNullOrEmpty(value?.Value) ? UnboundCertificateKey : value.Path;
    }

    /// <inheritdoc cref="CertificateSection"/>
    [ConfigurationKeyName(nameof(CertificateFiles))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IConfigurationSection? CertificateFilesSection
    {
        get => null;
        set => CertificateSection = value;
    }

    internal string? UnboundCertificateKey { get; private set; }

    internal bool UsesTls => Certificate is not null || CertificateFiles is not null;
}
