using System.Net;
using Microsoft.AspNetCore.Http;

namespace Replication.Etcd;

/// <summary>The settings of an <see cref="EtcdServer"/>. TLS, the access policy and limits are the node's.</summary>
public sealed class EtcdServerOptions
{
    /// <summary>Gets or sets where to listen. The default is 127.0.0.1:2379, and port 0 takes a free one.</summary>
    public IPEndPoint Listen { get; set; } = new(IPAddress.Loopback, 2379);

    /// <summary>Gets or sets the store to serve. The default is <c>kv</c>.</summary>
    public string Store { get; set; } = "kv";

    /// <summary>Gets or sets this node's URL in the member list, to which some clients move. The default is the
    /// listen address, with the node's host if that names all interfaces.</summary>
    public Uri? AdvertisedAddress { get; set; }

    /// <summary>Gets or sets the file that <c>replication etcd-password</c> has made. It needs an access policy, must
    /// be the same on all nodes, and is read again when it changes. By default, no password is accepted.</summary>
    public string? PasswordFile { get; set; }

    /// <summary>Gets or sets how long after a login its token is accepted, from 1 second to 365 days. Use the same
    /// value on all nodes. By default a token expires on a node where it was unused for 5 minutes, as in etcd. Either
    /// way, open streams and the keep-alives of leases continue.</summary>
    public TimeSpan? TokenLifetime { get; set; }

    /// <summary>Gets or sets what authorizes and serves <c>/metrics</c>. The library has no exporter.</summary>
    internal RequestDelegate? Metrics { get; set; }
}
