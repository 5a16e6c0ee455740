using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Grpc;
using Replication.Parsing;
using Replication.Settings;

namespace Replication;

/// <summary>The settings of a named connection, by Aspire's conventions: the shared section, then the section with its
/// name, and then its connection string.</summary>
internal sealed class ConnectionSettings(IHostApplicationBuilder builder, string name, bool isKeyed)
{
    public const string Section = "Aspire:Replication:Client";
    public const string DisableHealthChecks = "DisableHealthChecks";

    // A second cluster must not inherit the keys that say where the first one is.
    private static readonly string[] ClusterKeys = ["Endpoints", "ClusterId", ClientSettings.LinkedCluster];

    private static readonly Setting<ReplicationClientOptions>[] Table =
        [.. ClientSettings.All, Setting<ReplicationClientOptions>.Ignored(DisableHealthChecks)];

    private readonly IConfigurationSection _shared = builder.Configuration.GetSection(Section);

    public bool HasHealthCheck => !SettingKey.Of(SectionOf(DisableHealthChecks)).Parse(SettingText.Flag, absent: false);

    public IConfigurationSection LinkedCluster => SectionOf(ClientSettings.LinkedCluster);

    /// <summary>Gets the connection string. Where variables cannot have a hyphen, Aspire sets only the name with
    /// underscores.</summary>
    public IConfigurationSection ConnectionString
    {
        get
        {
            IConfigurationSection strings = builder.Configuration.GetSection("ConnectionStrings");
            return strings[name] is null && strings.GetSection(name.Replace('-', '_')) is { Value: not null } portable
                ? portable
                : strings.GetSection(name);
        }
    }

    // A connection with the name of a setting has no section of its own.
    private IConfigurationSection? Own =>
        Array.Exists(Table, setting => AreEqual(setting.Path.Split(':')[0], name)) ? null : _shared.GetSection(name);

    public void Read(ReplicationClientOptions options)
    {
        // Any other unknown key is still an error.
        string?[] sections =
        [
            .. builder.Services.Where(service => service.ServiceType == typeof(ConnectionSettings))
                .Select(service => ((ConnectionSettings)service.ImplementationInstance!).Own?.Key),
        ];
        SettingKey shared = SettingKey.Of(_shared);
        shared = shared with
        {
            Children =
            [
                .. shared.Children.Where(key => !sections.Contains(key.Name, StringComparer.OrdinalIgnoreCase)
                    && !(IsClusterKey(key.Name) && IsOverridden(key.Name))),
            ],
        };
        SettingReader.Apply(
            [.. Table.Collect(shared), .. Own is { } own ? Table.Collect(SettingKey.Of(own)) : []], options);
        if (ConnectionString is { Value: { } addresses } text && !string.IsNullOrWhiteSpace(addresses))
        {
            options.Endpoints.Clear();
            SettingKey.Of(text).At(() => ClientSettings.AddEndpoints(options, addresses));
        }
    }

    /// <summary>Lets the other connections know that this one has a section.</summary>
    public void Register() => builder.Services.AddSingleton(this);

    private static bool AreEqual(string left, string right) => left.Equals(right, StringComparison.OrdinalIgnoreCase);

    private static bool IsClusterKey(string key) => ClusterKeys.Contains(key, StringComparer.OrdinalIgnoreCase);

    private bool IsOverridden(string key) => (isKeyed && IsClusterKey(key)) || Own?.GetSection(key).Exists() == true;

    private IConfigurationSection SectionOf(string key) =>
        _shared.GetSection(IsOverridden(key) ? ConfigurationPath.Combine(name, key) : key);
}
