using Microsoft.Extensions.Configuration;
using Replication.Settings;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Grpc;

/// <summary>The settings of a client, and the certificate settings that a node shares with it.</summary>
internal static class ClientSettings
{
    public const string LinkedCluster = "LinkedCluster";

    private static readonly Setting<ReplicationClientOptions>[] Cluster =
    [
        new("Endpoints", AddEndpoints) { Expand = SettingValue.OfElements },
        new("ClusterId", (o, t) => o.ClusterId = t.Length == 0 ? null : ClusterId(t)),
    ];

    public static IReadOnlyList<Setting<ReplicationClientOptions>> All { get; } =
    [
        .. Cluster,
        .. Certificates<ReplicationClientOptions>("", o => o.CertificateFiles ??= new()),
        new("DiscoverMembers", (o, t) => o.DiscoverMembers = Flag(t)),
        new("CallTimeout", (o, t) => o.CallTimeout = Duration(t)),
        new("AttemptTimeout", (o, t) => o.AttemptTimeout = Duration(t)),
        new("ConnectTimeout", (o, t) => o.ConnectTimeout = Duration(t)),
        new("ConnectionsPerNode", (o, t) => o.ConnectionsPerNode = Count(t)),
        new("Token", (o, t) => o.Token = t),
        new("TokenFile", (o, t) => o.TokenFile = t),
        new("AllowPlaintextBeyondLoopback", (o, t) => o.AllowPlaintextBeyondLoopback = Flag(t)),
        Setting<ReplicationClientOptions>.Ignored(LinkedCluster),
    ];

    /// <summary>Lists the settings of <see cref="CertificateFiles"/>. They are applied first, because they decide the
    /// scheme of an address that has none.</summary>
    public static IEnumerable<Setting<T>> Certificates<T>(string prefix, Func<T, CertificateFiles> files)
    {
        return
        [
            Row("Certificate", "CertificatePath", "PATH", "PEM or PFX file of the certificate and its chain; without "
                + "it: plain text on loopback", (s, t) => files(s).CertificatePath = t),
            Row("CertificateKey", "KeyPath", "PATH", "PEM file of its private key, unless the certificate file "
                + "contains it", (s, t) => files(s).KeyPath = t),
            Row("CertificatePasswordFile", "PasswordPath", "PATH", "file with the password of the PFX file or the key",
                (s, t) => files(s).PasswordPath = t),
            Row("CertificatePassword", "Password", "TEXT", "that password; set it in the environment, as others can "
                + "see a command line", (s, t) => files(s).Password = t),
            Row("Authority", "AuthorityPath", "PATH", "PEM file of the authorities that sign nodes and clients",
                (s, t) => files(s).AuthorityPath = t),
        ];

        Setting<T> Row(string name, string property, string form, string description, Action<T, string> apply) =>
            new($"{prefix}CertificateFiles:{property}", form, description, apply) { Name = name, Order = -1 };
    }

    /// <summary>Reads where a second cluster is. It shares all other settings with the first.</summary>
    public static ReplicationClientOptions ReadLinked(IConfigurationSection section, ReplicationClientOptions first)
    {
        ReplicationClientOptions options = first.Copy();
        options.Endpoints.Clear();
        options.ClusterId = null;
        string scheme = first.Endpoints.Any(endpoint => endpoint.Scheme == Uri.UriSchemeHttps) ? "https" : "http";
        Setting<ReplicationClientOptions>[] table =
            [Cluster[0] with { Apply = (o, t) => AddEndpoints(o, t, scheme) }, .. Cluster[1..]];
        table.Read(section, options);
        return options.Endpoints.Count > 0 ? options : throw SettingKey.Of(section).Invalid("Endpoints is missing");
    }

    /// <summary>Adds comma-separated addresses.</summary>
    public static void AddEndpoints(ReplicationClientOptions options, string text) =>
        AddEndpoints(options, text, options.CertificateFiles is null ? "http" : "https");

    private static void AddEndpoints(ReplicationClientOptions options, string text, string scheme)
    {
        foreach (string address in Names(text))
        {
            options.Endpoints.Add(Address(address, scheme));
        }
    }
}
