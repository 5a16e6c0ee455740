using System.Collections;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Replication.Backup;
using Replication.Cli;
using Replication.Cli.Settings;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication.ProcessTests.Nodes;

/// <summary>The tool and an application read one file alike.</summary>
public sealed class SharedSectionTests : IDisposable
{
    private const string Shop = "'ClusterName': 'shop', 'NodeId': 1, 'Members': { '1': 'localhost:7001' }, ";
    private readonly TemporaryDirectory _directory = new("replication-section");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("""
        'ClusterName': 'shop', 'NodeId': 1, 'StopApplicationOnFault': false,
        'Members': { '1': 'localhost:7001', '2': { 'Address': 'localhost:7002', 'Priority': 3, 'Region': 'east' },
          '3': { 'Address': 'localhost:7003', 'IsWitness': true } },
        'Host': { 'WriteTimeout': '5s', 'Timing': 'Wan', 'HeartbeatInterval': '50ms', 'PendingBytesMax': '0x1000000',
          'Engine': { 'ValueCacheBytesMax': '64MB' }, 'CommitRule': { 'DataCopiesMin': 2 },
          'GroupCommitRules': { 'kv': 'copies=3' }, 'StoreDefaults': { 'MaxLeases': 7 },
          'Backup': { 'Interval': '15min', 'Keep': '2d,daily=7', 'Groups': 'kv', 'Compress': 'no' },
          'StoreOverrides': { 'Later': { 'MaxHistoryBytes': '1MiB' } } },
        'Transport': { 'Listen': { 'Address': '127.0.0.2' }, 'PeerAddresses': { '2': 'https://localhost:2' },
          'CertificateFiles': { 'CertificatePath': 'a.pem' }, 'Access': { 'PolicyText': 'a' }, 'StopGrace': '1s' }
        """)]
    [InlineData("""
        'ClusterId': '8d3b1c52-64c1-4b0e-9f5e-3b1f0a6a7c11', 'NodeId': 1, 'Listen': 'localhost:9', 'Stores': ['kv'],
        'Member': ['1=localhost:7001,region=west', '2=localhost:7002,3,region=east', '3=localhost:7003,witness'],
        'RegionPriorities': 'east=2,west=1', 'WriteTimeout': '5s', 'ValueCacheBytesMax': '64MB', 'ForwardWrites': 'no',
        'SelfHealing': 'dry-run', 'CommitRule': ['copies=2', 'regions=2'], 'GroupCommitRules': 'kv:copies=3',
        'MaxLeases': '7,000', 'StoreOverrides': { 'kv': { 'MaxHistoryBytes': '1MiB' } }, 'ClockDriftMax': '5%',
        'DefaultConsistency': ['bounded:2s', 'prefix'], 'Peer': { '2': 'localhost:2' }, 'Advertise': '1=localhost:1',
        'BackupInterval': '15min', 'BackupKeep': ['2d', 'daily=7'], 'BackupGroups': ['kv'], 'BackupOffset': '2h',
        'Certificate': 'a.pem', 'Authority': 'b.pem', 'TokenIssuer': 'issuer'
        """)]
    public void Both_read_either_form(string keys)
    {
        keys += ", 'LogFlushesMax': 2, 'AllowSynchronousContinuations': false";
        (NodeSettings tool, ReplicationNodeOptions app) = (ByTool(keys), ByNode(keys));

        Assert.Equal((5, 64_000_000), (app.Host.WriteTimeout.Seconds, app.Host.Engine.ValueCacheBytesMax));
        Assert.Equal((15, "2d,daily=7"), (app.Host.Backup.Interval.Minutes, app.Host.Backup.Keep));
        Assert.Equal(Describe(app.Host, app.Transport), Describe(tool.Host, tool.Network));
        Assert.Equal<ClusterMember>(app.Members, tool.Ranked(tool.Members.Values));
        Assert.Equal(app.Transport.Listen, tool.Listen);
        Assert.Equivalent(app.Transport.CertificateFiles, tool.Certificates);
    }

    [Theory]
    [InlineData("""
        'Host': { 'Standby': { 'Clusters': { 'East': 'e1:1,e2:1', 'west': ['w1:1'] }, 'Primary': 'East',
          'Arbiter': ['n1:1', 'n2:1'], 'ArbiterStore': 'a', 'LeaseDuration': '5s', 'MaxLag': '1min',
          'Exclude': ['cache', 'tmp'], 'ForwardToPrimary': 'yes' } }
        """)]
    [InlineData("""
        'StandbyClusters': 'East=e1:1,e2:1;west=w1:1', 'StandbyPrimary': 'East', 'StandbyArbiter': 'n1:1, n2:1',
        'StandbyArbiterStore': 'a', 'StandbyLeaseDuration': '5s', 'StandbyMaxLag': '1min',
        'StandbyExclude': 'cache,tmp', 'StandbyForwardToPrimary': true
        """)]
    [InlineData("""
        'StandbyClusters': ['East=e1:1,e2:1', 'west=w1:1'], 'StandbyArbiter': ['n1:1', 'n2:1'],
        'StandbyExclude': ['cache', 'tmp'], 'Host': { 'Standby': { 'Primary': 'East', 'ArbiterStore': 'a',
          'LeaseDuration': '00:00:05', 'MaxLag': '00:01:00', 'ForwardToPrimary': true } }
        """)]
    public void Both_read_the_standby_settings(string keys) => Assert.All(
        [ByTool(Shop + keys).Host, ByNode(Shop + keys).Host],
        host => Assert.Equal(
            "[East, http://e1:1,http://e2:1] [west, http://w1:1] East http://n1:1,http://n2:1 "
            + "a 00:00:05 00:01:00 cache,tmp True 00:00:00",
            string.Join<object?>(' ', [
                .. host.Standby.Clusters, host.Standby.Primary, host.Standby.Arbiter, host.Standby.ArbiterStore,
                host.Standby.LeaseDuration, host.Standby.MaxLag, host.Standby.Exclude, host.Standby.ForwardToPrimary,
                host.LeaseDuration,
            ])));

    [Theory]
    [InlineData("'StandbyMaxLag': 'none'")]
    [InlineData("'Host': { 'Standby': { 'MaxLag': 'none' } }")]
    public void Both_read_that_any_lag_is_allowed(string keys) => Assert.All(
        [ByTool(Shop + keys).Host, ByNode(Shop + keys).Host],
        host => Assert.Equal(Timeout.InfiniteTimeSpan, host.Standby.MaxLag));

    [Theory]
    [InlineData("'MaxLeases': 7, 'StoreOverrides': { 'a': { 'MaxWatchers': 5 } }")]
    [InlineData("'MaxLeases': 7, 'StoreOverrides': 'a:max-watchers=5'")]
    [InlineData("'MaxLeases': 7, 'Host': { 'StoreOverrides': { 'a': { 'MaxWatchers': 5 } } }")]
    [InlineData("'Host': { 'StoreOverrides': { 'a': { 'MaxWatchers': 5 } }, 'StoreDefaults': { 'MaxLeases': 7 } }")]
    [InlineData("'StoreOverrides': 'a:MaxLeases=7', 'Host': { 'StoreOverrides': { 'a': { 'MaxWatchers': 5 } } }")]
    public void A_store_override_inherits_under_both_names(string keys) => Assert.All(
        [ByTool(Shop + keys).Host.StoreOverrides["a"], ByNode(Shop + keys).Host.StoreOverrides["a"]],
        store => Assert.Equal((7, 5), (store.MaxLeases, store.MaxWatchers)));

    [Fact]
    public void Both_take_a_name_as_the_cluster_id()
    {
        string keys = Shop.Replace("ClusterName", "ClusterId");
        Assert.All([ByTool(keys).Host, ByNode(keys).Host], h => Assert.Equal(ByNode(Shop).Host.ClusterId, h.ClusterId));
    }

    [Fact]
    public void Every_option_has_a_row_whose_path_is_that_of_its_property()
    {
        string[] paths =
        [
            .. Of<ReplicaHostOptions>("Host"), .. Of<KeyValueLimits>("Host:KeyValue"),
            .. Of<KeyValueStoreOptions>("Host:StoreDefaults"), .. Of<KeyValueEngineOptions>("Host:Engine"),
            .. Of<BackupScheduleOptions>("Host:Backup"), .. Of<StandbyOptions>("Host:Standby"),
            .. Of<GrpcTransportOptions>("Transport"), .. Of<AccessOptions>("Transport:Access"),
            .. Of<CertificateFiles>("Transport:CertificateFiles"),
        ];

        Assert.Equal(
            ["Host:KeyWrapper", "Transport:Certificate", "Transport:CertificateFiles"],
            paths.Except(SettingTable.Keys.Select(row => row.Path)).Order());
        Assert.Equal(
            ["Certificate", "CertificateFiles", "TokenProvider"],
            Of<ReplicationClientOptions>("").Select(path => path[1..])
                .Except(ClientSettings.All.Select(row => row.Path)).Order());

        static IEnumerable<string> Of<T>(string prefix) => typeof(T).GetProperties()
            .Where(p => p.SetMethod is { IsPublic: true } && p.PropertyType != typeof(IConfigurationSection))
            .Select(p => $"{prefix}:{p.Name}");
    }

    [Fact]
    public void A_message_names_the_key_or_variable_that_gave_a_setting()
    {
        string file = Write("'Host': { 'WriteTimeout': '1ms' }, 'ReadTimeout': '1ms'");
        var parsed = SettingTests.Parse("--config", file, "--read-timeout", "2ms");
        SettingSources.Read(parsed, new Hashtable { ["REPLICATION__SEED"] = "1" }, _directory.Path);

        string message = Tool.Explain(
            new ArgumentException("WriteTimeout, ReadTimeout, --seed, 'a --seed', --node-id, --yes")).Message;

        Assert.Equal(
            $"{file}: Replication:Host:WriteTimeout, --read-timeout (ReadTimeout), REPLICATION__SEED, 'a --seed', "
                + "Replication:NodeId (--node-id), --yes",
            FlagNames.ToOrigins(message, SettingSources.OriginsOf(parsed)));
    }

    [Fact]
    public void An_empty_certificate_does_not_turn_on_tls() =>
        Assert.Null(ByNode(Shop + "'Certificate': ''").Transport.CertificateFiles);

    [Fact]
    public void An_application_knows_every_setting_of_a_running_node() => Assert.All(
        SettingTable.All.Select(setting => setting.Name).Except(["Add", "Learner", "Remove", "AcceptDataLoss"]),
        name => Assert.DoesNotContain("is unknown", Record.Exception(() => ByNode($"'{name}': '1'"))?.Message ?? ""));

    [Fact]
    public void Random_durations_keep_the_meaning_that_the_binder_gives_them()
    {
        Random random = new(1);
        for (int i = 0; i < 40; i++)
        {
            string days = ((string[])["", $"{random.Next(49)}.", $"{random.Next(49)}:"])[i % 3];
            string text = $"{days}{random.Next(1, 24)}:{random.Next(60)}:{random.Next(60)}";
            string keys = Shop + $"'Host': {{ 'SessionTimeout': '{text}' }}";
            TimeSpan expected = Section(keys).GetValue<TimeSpan>("Host:SessionTimeout");

            Assert.Equal((expected, expected), (ByTool(keys).Host.SessionTimeout, ByNode(keys).Host.SessionTimeout));
        }
    }

    [Theory]
    [InlineData("'WriteTimeout': '1s', 'Host': { 'WriteTimeout': '2s' }", "are the same setting")]
    [InlineData("'WriteTimeout': 5", "has no unit")]
    [InlineData("'Host': { 'SessionTimeout': 30 }", "has no unit")]
    [InlineData("'Host': { 'SessionTimeout': '24:00:00' }", "write 24h or 24d")]
    [InlineData("'SessionTimeout': '10:00'", "write 10h0min or 10min0s")]
    [InlineData("'Host': { 'LogBytesMax': '64M' }", "Replication:Host:LogBytesMax")]
    [InlineData("'Transport': { 'Access': { 'PolicyFlie': 'a' } }", "PolicyFlie")]
    [InlineData("'Host': { 'Standby': { 'Primray': 'a' } }", "Primray")]
    [InlineData("'StandbyClusters': 'e1:7001'", "NAME=ADDRESSES is expected")]
    [InlineData("'StandbyExclude': 'a', 'Host': { 'Standby': { 'Exclude': 'b' } }", "are the same setting")]
    [InlineData("'DataDirectroy': 'a'", "did you mean DataDirectory?")]
    [InlineData("'CommitRule': ''", "Replication:CommitRule")]
    [InlineData("'Host': { 'CommitRule': '' }", "Replication:Host:CommitRule")]
    [InlineData("'Host': { 'GroupCommitRules': { 'a': '' } }", "Replication:Host:GroupCommitRules:a")]
    [InlineData("'Host': { 'WriteTimout': '1s' }", "did you mean WriteTimeout?")]
    [InlineData("'Host': { 'StoreOverrides': { 'a': { 'MaxLeses': 1 } } }", "did you mean MaxLeases?")]
    [InlineData("'Host': { 'CommitRule': { 'Copies': 2 } }", "The keys here are DataCopiesMin, RegionsMin")]
    [InlineData("'Host': 'a'", "an object is expected")]
    [InlineData("'Listen': '127.0.0.1:1', 'Transport': { 'Listen': '127.0.0.1:2' }", "are the same setting")]
    [InlineData("'Peer': '2=a:1', 'Transport': { 'PeerAddresses': { '2': 'b:1' } }", "are the same setting")]
    [InlineData("'Member': '1=localhost:7002'", "are the same setting")]
    [InlineData("'Peer': '2=http://user@a:1'", "an address such as")]
    [InlineData(
        "'StoreOverrides': 'a:max-leases=1', 'Host': { 'StoreOverrides': { 'a': { 'MaxLeases': 2 } } }",
        "are the same setting")]
    public void Both_reject_a_mistake(string keys, string message)
    {
        Assert.Contains(message, Assert.Throws<NodeException>(() => ByTool(Shop + keys)).Message);
        Assert.Contains(message, Assert.Throws<InvalidOperationException>(() => ByNode(Shop + keys)).Message);
    }

    [Theory]
    [InlineData("'Authority': 'a.pem'")]
    [InlineData("'CertificateFiles': { 'AuthorityPath': 'a.pem' }")]
    public void Both_read_the_file_of_a_client(string keys)
    {
        keys += ", 'Endpoints': ['localhost:7001'], 'CallTimeout': '5s'";
        var app = ByApplication<ReplicationClientOptions>(services => services.AddReplicationClient(Section(keys)));

        Assert.Equal((5, "https"), (app.CallTimeout.Seconds, app.Endpoints[0].Scheme));
        Assert.Equal<Uri>(app.Endpoints, ByTool(keys).Change.Endpoints);
    }

    private static string Describe(ReplicaHostOptions host, GrpcTransportOptions network) =>
        JsonSerializer.Serialize(new { host, network.Access, network.StopGrace })
        + string.Join(' ', network.PeerAddresses.Concat(network.AdvertisedAddresses));

    private static T ByApplication<T>(Action<IServiceCollection> register)
        where T : class
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        register(builder.Services);
        using IHost application = builder.Build();
        return application.Services.GetRequiredService<IOptions<T>>().Value;
    }

    private ReplicationNodeOptions ByNode(string keys) =>
        ByApplication<ReplicationNodeOptions>(services => services.AddReplicationNode(Section(keys)));

    private NodeSettings ByTool(string keys) =>
        SettingSources.Read(SettingTests.Parse("--config", Write(keys)), new Hashtable(), _directory.Path);

    private IConfigurationSection Section(string keys) =>
        new ConfigurationBuilder().AddJsonFile(Write(keys)).Build().GetSection("Replication");

    private string Write(string keys)
    {
        string path = Path.Combine(_directory.Path, "appsettings.json");
        File.WriteAllText(path, $"{{ 'Replication': {{ {keys} }} }}".Replace('\'', '"'));
        return path;
    }
}
