global using Setting = Replication.Settings.Setting<Replication.Cli.Settings.NodeSettings>;
using Replication.Cli.Http;
using Replication.Grpc;
using Replication.Grpc.Settings;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;
using Shared = Replication.Grpc.Settings.NodeSettingTable<Replication.Cli.Settings.NodeSettings>;

namespace Replication.Cli.Settings;

/// <summary>The tool's settings: those of every node, and its own.</summary>
internal static class SettingTable
{
    private static readonly string[] ApplicationOnly =
    [
        "StopApplicationOnFault", "CallTimeout", "AttemptTimeout", "ConnectionsPerNode", "DiscoverMembers",
        ClientSettings.LinkedCluster,
    ];

    /// <summary>Gets every key that a file or the environment may have.</summary>
    public static IReadOnlyList<Setting> Keys { get; } =
    [
        .. Shared.Identity,
        new("Http", "ADDRESS", "serve metrics, health checks and the dashboard at IP:PORT or https://IP:PORT",
            (s, t) => s.Http = HttpAddress.Parse(t)),
        new("HttpAnonymous", "NAMES", "what --http shows to everyone although clients need a certificate: metrics, "
            + "dashboard (none)", (s, t) => s.HttpAnonymous =
                Names(t).Aggregate(HttpPages.None, (all, name) => all | Name<HttpPages>(name))),
        .. EtcdSettings.All,
        new("WaitForBootstrap", "BOOL", "run only: an empty node waits for 'replication bootstrap', 'node add' or "
            + "'node replace'; needs --member or --listen (false)", (s, t) => s.WaitForBootstrap = Flag(t)),
        new("Endpoints", "ADDRESSES", "addresses of running nodes, comma-separated", (s, t) =>
            s.Change.Endpoints = [.. Names(t).Select(name => Address(name, s.DefaultScheme))]),
        new("Add", MemberForm, "members only: add a voter or promote a learner; once per node",
            (s, t) => s.Change.Voters.Add(Member(t, s.DefaultScheme))) { Expand = SettingEntries.PerNode },
        new("Learner", LearnerForm, "members only: add a non-voting member that receives the log; once per node",
            (s, t) => s.Change.Learners.Add(Learner(t, s.DefaultScheme))) { Expand = SettingEntries.PerNode },
        new("Remove", "IDS", "members only: nodes to remove, comma-separated", (s, t) =>
            s.Change.Removed = [.. Names(t).Select(Node)]),
        new("Groups", "NAMES", "members only: groups to list or change, comma-separated (default: all)", (s, t) =>
            s.Change.Groups = Names(t)),
        new("ChangeTimeout", "DURATION", "timeout for a change of a node, or of one group's members (5min)", (s, t) =>
            s.Change.Timeout = Duration(t)),
        new("Stores", "NAMES", "key-value stores, comma-separated (default: kv)", (s, t) => s.Stores = Names(t)),
        new("Logs", "NAMES", "replicated logs, comma-separated (default: none)", (s, t) => s.Logs = Names(t)),
        .. Shared.Security.Select(Adapt),
        .. AccessSettings.Client,
        new("AcceptDataLoss", "UUID", "recover-quorum only: the cluster that may lose acknowledged data", (s, t) =>
            s.AcceptDataLoss = ClusterId(t)),
        new("ExitWithInput", "BOOL", "exit at once when standard input closes, for programs that start nodes", (s, t) =>
            s.ExitWithInput = Flag(t)),
        new("LogLevel", "LEVEL", "Trace, Debug, Information, Warning, Error, Critical, None", (s, t) => s.LogLevel =
            Level(t)),
        .. Shared.Tuning.Select(Adapt),
        new("BackupS3Endpoint", "URL", "an S3-compatible service (default: AWS_ENDPOINT_URL, or Amazon S3)",
            (s, t) => s.BackupS3Endpoint = t),
        new("BackupS3Region", "NAME", "the bucket's region (default: AWS_REGION)", (s, t) => s.BackupS3Region = t),
        new("BackupS3SingleWriter", "BOOL", "for a service without conditional writes (false)",
            (s, t) => s.BackupS3SingleWriter = Flag(t)),

        // A file of AddReplicationClient has its certificates at the top, under their nested names.
        .. ClientSettings.Certificates<NodeSettings>("", s => s.Certificates)
            .Select(row => Adapt(row) with { Form = "" }),
        .. ApplicationOnly.Select(Setting.Ignored),
    ];

    /// <summary>Gets the settings that have a flag, in the order of <c>--help</c>.</summary>
    public static IReadOnlyList<Setting> All { get; } = [.. Keys.Where(setting => setting.HasFlag)];

    private static Setting Adapt(Setting setting) => setting switch
    {
        { Name: "BackupTo" } => setting with { Apply = SetBackupLocation },
        { Name: "DirectLogWrites" } => setting with { Apply = (s, t) => s.DirectLogWrites = Flag(t) },

        // An unset shell variable must not turn off TLS or a policy.
        { Form: "PATH" or "FILE" } => setting with { Apply = (s, t) => setting.Apply(s, Path(t)) },
        _ => setting,
    };

    private static void SetBackupLocation(NodeSettings settings, string text)
    {
        settings.Host.Backup.To = BackupLocations.Parse(text);
        settings.Host.Backup.UseStorage(to => BackupLocations.Open(
            to, settings.BackupS3Endpoint, settings.BackupS3Region, settings.BackupS3SingleWriter));
    }
}
