using System.Net;
using Microsoft.AspNetCore.Http;
using Replication.Etcd;
using Replication.Hosting;
using Replication.Parsing;

namespace Replication.Cli.Settings;

/// <summary>The settings of the etcd API.</summary>
internal sealed class EtcdSettings
{
    public static readonly Setting[] All =
    [
        new("Etcd", "IP:PORT", "serve a store to etcd clients here; this turns on its etcd mode for good",
            (s, t) => s.Etcd._listen = SettingText.EndPoint(t)),
        new("EtcdStore", "NAME", "that store (default: kv, or else the first of --stores)",
            (s, t) => s.Etcd._store = t.Trim()),
        new("EtcdAdvertise", "ADDRESS", "where etcd clients reach this node (default: its host, with that port)",
            (s, t) => s.Etcd._advertised = SettingText.Address(t, s.DefaultScheme)),
        new("EtcdPasswords", "PATH", "users of etcd clients, from 'replication etcd-password'; needs --policy",
            (s, t) => s.Etcd._passwords = SettingText.Path(t)),
        new("EtcdTokenLifetime", "DURATION", "how long a login's token is valid (default: until unused for 5 minutes)",
            (s, t) => s.Etcd._tokenLifetime = Quantities.Duration(t)),
    ];

    private IPEndPoint? _listen;
    private string? _store;
    private Uri? _advertised;
    private string? _passwords;
    private TimeSpan? _tokenLifetime;

    /// <summary>Gets or sets what serves <c>/metrics</c>.</summary>
    public RequestDelegate? Metrics { get; set; }

    public void Validate(NodeSettings node, int nodes = 1)
    {
        if (_listen is null && (_store ?? _passwords ?? _advertised?.Host) is not null)
        {
            throw new NodeException(
                ExitCode.BadSetting, "--etcd-store, --etcd-advertise and --etcd-passwords need --etcd IP:PORT.");
        }

        if (_tokenLifetime is not null && _passwords is null)
        {
            throw new NodeException(ExitCode.BadSetting, "--etcd-token-lifetime needs --etcd-passwords FILE.");
        }

        if (_listen is not null && node.Certificates.CertificatePath is null
            && node.Network.Access is { HasPolicy: true, AcceptsTokens: false })
        {
            throw new NodeException(ExitCode.BadSetting,
                "With --policy, commands such as 'replication status' and 'backup' need a certificate or a token, and "
                + "this node accepts neither. Add --token-keys, --token-issuer and --token-audience, or use 'run' with "
                + "--certificate and --authority; 'replication certs' creates the files. Users from --etcd-passwords "
                + "can log in on the etcd port only.");
        }

        if (_listen?.Port + nodes - 1 > ushort.MaxValue)
        {
            throw new NodeException(ExitCode.BadSetting, $"--etcd {_listen} leaves no {nodes} consecutive ports.");
        }
    }

    /// <summary>Starts the server if one is configured. Stops the host if that fails.</summary>
    public async Task<EtcdServer?> StartAsync(ReplicaHost host, IReadOnlyList<string> stores, int portOffset = 0)
    {
        if (_listen is null)
        {
            return null;
        }

        EtcdServerOptions options = new()
        {
            Listen = new(_listen.Address, _listen.Port == 0 ? 0 : _listen.Port + portOffset),
            Store = _store ?? (stores is [string first, ..] && !stores.Contains("kv") ? first : "kv"),
            AdvertisedAddress = _advertised,
            PasswordFile = _passwords,
            TokenLifetime = _tokenLifetime,
            Metrics = Metrics,
        };
        try
        {
            return await EtcdServer.StartAsync(host, options);
        }
        catch (Exception e) when (e is IOException or ArgumentException)
        {
            await host.DisposeAsync();
            throw e is IOException
                ? new NodeException(ExitCode.BadAddress, $"Cannot listen on --etcd {options.Listen}: {e.Message}", e)
                : new NodeException(ExitCode.BadSetting, $"--etcd: {Tool.Explain(e).Message}", e);
        }
    }
}
