using System.Globalization;
using System.Net;
using Replication.Backup;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Settings;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Grpc.Settings;

/// <summary>The settings of a node, in the order of <c>--help</c>. A row gives the nested key, the flat key, the
/// environment variables and the flag, for applications and the tool alike.</summary>
internal static class NodeSettingTable<T>
    where T : INodeSettings
{
    public static Setting<T>[] Identity { get; } =
    [
        new("NodeId", "ID", "id of this node, at least 1 (run: by default, the --member with this host name)",
            (s, t) => s.NodeId = Node(t).Value),
        new("ClusterId", "UUID", "cluster id or ClusterName, the same on all nodes",
            (s, t) => s.ClusterName = ClusterText.NameOrId(t)),
        new("ClusterName", (s, t) => s.ClusterName = Word(t)) { Name = "ClusterId" },
        new("Host:NodeId", RefuseHostId),
        new("Host:ClusterId", RefuseHostId),
        new("DataDirectory", "PATH", "where the node keeps its files", (s, t) => s.DataDirectory = Path(t)),
        new("Transport:Listen", "IP:PORT", "where to listen; port 0 takes a free one (default: the member's address)",
            (s, t) => s.Listen = EndPoint(t)) { KeepsEmpty = true },
        new("Transport:Listen:Address", (s, t) => s.Listen = new(Ip(t), s.Listen?.Port ?? 0)),
        new("Transport:Listen:Port", (s, t) => s.Listen = new(s.Listen?.Address ?? IPAddress.Loopback, Port(t))),
        AddressMap("Peer", "Transport:PeerAddresses", "where this node reaches a peer (default: the member's "
            + "address); once per peer", s => s.Transport.PeerAddresses),
        AddressMap("Advertise", "Transport:AdvertisedAddresses", "node address advertised to clients (default: the "
            + "member's address); once per node", s => s.Transport.AdvertisedAddresses),
        new("Members", SetMembers) { Name = "Member", Expand = SettingEntries.Members },
        new("Member", MemberForm, "a founding member, for init or --wait-for-bootstrap; once per member",
            (s, t) => s.AddMember(Member(t, s.DefaultScheme))) { Expand = SettingEntries.PerNode },
        new("RegionPriorities", "NAME=PRIORITY,...", "with --member or --add: preferred leader regions; a member's own "
            + "priority then ranks it within its region", (s, t) => s.RegionPriorities = Priorities(t)),
        new("Join", "BOOL", "init only: join an existing cluster; --member names this node and some of its "
            + "members (false)", (s, t) => s.Join = Flag(t)),
    ];

    public static Setting<T>[] Access { get; } =
    [
        new("Transport:Access:PolicyFile", "PATH", "YAML access policy; without it every client may use all data",
            (s, t) => s.Transport.Access.PolicyFile = t) { Name = "Policy", KeepsEmpty = true },
        new("Transport:Access:AuditLog", "NAME", "one of --logs that also receives audit events",
            (s, t) => s.Transport.Access.AuditLog = t.Trim()),
        new("Transport:Access:TokenKeysFile", "PATH", "JWKS or PEM file of the keys that verify bearer tokens",
            (s, t) => s.Transport.Access.TokenKeysFile = t) { Name = "TokenKeys" },
        new("Transport:Access:TokenAuthority", "URL", "OpenID Connect provider that publishes those keys",
            (s, t) => s.Transport.Access.TokenAuthority = t.Length == 0 ? null : Url(t)),
        new("Transport:Access:TokenIssuer", "TEXT", "required issuer of tokens (default: the provider's)",
            (s, t) => s.Transport.Access.TokenIssuer = t.Trim()),
        new("Transport:Access:TokenAudience", "TEXT", "required audience of tokens",
            (s, t) => s.Transport.Access.TokenAudience = t.Trim()),
    ];

    public static Setting<T>[] Security { get; } =
    [
        .. ClientSettings.Certificates<T>("Transport:", s => s.Certificates),
        new("Host:EncryptionKey", "FILE", "key file for encryption at rest, from 'replication keys create'",
            (s, t) => s.Host.EncryptionKey = t) { KeepsEmpty = true },
        .. Access,
        new("Transport:Access:PolicyText", (s, t) => s.Transport.Access.PolicyText = t),
        new("Transport:MaxClientConnections", "NUMBER", "connection limit; 0 derives it from open-file and memory "
            + "limits (0)", (s, t) => s.Transport.MaxClientConnections = Count(t)),
        new("Transport:RequireClientCertificate", "BOOL", "true admits only clients with a certificate, false also "
            + "anonymous ones; TLS needs this or --policy",
            (s, t) => s.Transport.RequireClientCertificate = t.Length == 0 ? null : Flag(t)),
        new("Transport:AllowPlaintextBeyondLoopback", "BOOL", "allow unencrypted traffic: anyone on the network can "
            + "read and change it (false)", (s, t) => s.Transport.AllowPlaintextBeyondLoopback = Flag(t)),
    ];

    public static Setting<T>[] Stores { get; } =
    [
        .. StoreSettings.All.Select(row => new Setting<T>(
            $"Host:StoreDefaults:{row.Name}", row.Form, row.Description, (s, t) => row.Apply(s.Host.StoreDefaults, t))),
        new("Host:StoreOverrides", "STORE:NAME=VALUE", "a setting for one store, such as cache:max-leases=100; "
            + "repeatable", (s, t) => StoreSettings.Override(s.Host, t))
        {
            Expand = SettingEntries.StoreOverrides, Order = 1,
        },
    ];

    private static Setting<T>[] Backup { get; } =
    [
        new("Host:Backup:To", "LOCATION", "back up on a schedule to a shared directory or s3://BUCKET/PREFIX",
            (s, t) => s.Host.Backup.To = t),
        new("Host:Backup:Interval", "DURATION", "time between backups (1h)",
            (s, t) => s.Host.Backup.Interval = Duration(t)),
        new("Host:Backup:FullInterval", "DURATION", "time between full backups; 0s for no incremental ones (1d)",
            (s, t) => s.Host.Backup.FullInterval = Duration(t)),
        new("Host:Backup:Offset", "DURATION", "when both intervals start, after Monday 00:00 UTC (0s)",
            (s, t) => s.Host.Backup.Offset = Duration(t)),
        new("Host:Backup:Keep", "RULE", "backups to keep, such as 10, 48h,daily=7,weekly=4,monthly=12 or all (7d)",
            (s, t) =>
            {
                _ = BackupRetention.Parse(t);
                s.Host.Backup.Keep = t;
            }),
        new("Host:Backup:Groups", "NAMES", "groups to back up, comma-separated (default: all)",
            (s, t) => s.Host.Backup.Groups = Joined(t)),
        new("Host:Backup:Compress", "BOOL", "compress scheduled backups (true)",
            (s, t) => s.Host.Backup.Compress = Flag(t)),
        new("Host:Backup:OmitHistory", "BOOL", "leave the stores' history out of full backups (false)",
            (s, t) => s.Host.Backup.OmitHistory = Flag(t)),
    ];

    private static Setting<T>[] Standby { get; } =
    [
        new("Host:Standby:Clusters", "NAME=ADDRESSES;...", "the primary and its standby, the same in both",
            SetCluster) { Expand = SettingEntries.Clusters },
        new("Host:Standby:Primary", "NAME", "which of the two is the primary at first",
            (s, t) => s.Host.Standby.Primary = NullIfEmpty(t)),
        new("Host:Standby:Arbiter", "ADDRESSES", "a third cluster, for automatic failover (default: none)",
            (s, t) => s.Host.Standby.Arbiter = NullIfEmpty(Addresses(t, s.DefaultScheme))),
        new("Host:Standby:ArbiterStore", "NAME", "the arbiter's store (kv)", (s, t) => s.Host.Standby.ArbiterStore = t),
        new("Host:Standby:LeaseDuration", "DURATION", "the primary's lease at the arbiter (10s)",
            (s, t) => s.Host.Standby.LeaseDuration = Duration(t)),
        new("Host:Standby:MaxLag", "DURATION", "the highest lag of an automatic failover, or 'none' (1min or 3 leases)",
            (s, t) => s.Host.Standby.MaxLag = t.Length == 0 ? null : DurationOrNone(t)),
        new("Host:Standby:Exclude", "NAMES", "stores and logs that are not copied, comma-separated (default: none)",
            (s, t) => s.Host.Standby.Exclude = Joined(t)),
        new("Host:Standby:ForwardToPrimary", "BOOL", "let a service on the standby send its writes to the primary "
            + "(false)", (s, t) => s.Host.Standby.ForwardToPrimary = Flag(t)),
    ];

    public static Setting<T>[] Tuning { get; } =
    [
        new("Host:Timing", "PRESET", "defaults for heartbeats and elections: lan, or wan for nodes in several regions "
            + "(lan)", (s, t) => s.Host.Timing = Name<TimingPreset>(t)) { Order = -1 },
        new("Host:HeartbeatInterval", "DURATION", "time between heartbeats (50ms)", (s, t) => s.Host.HeartbeatInterval =
            Duration(t)),
        new("Host:IdleHeartbeatInterval", "DURATION", "heartbeat interval of idle groups; 0 for automatic (0ms)",
            (s, t) => s.Host.IdleHeartbeatInterval = Duration(t)),
        new("Host:ElectionTimeoutMin", "DURATION", "minimum election timeout (300ms)", (s, t) =>
            s.Host.ElectionTimeoutMin = Duration(t)),
        new("Host:ElectionTimeoutMax", "DURATION", "maximum election timeout (600ms)", (s, t) =>
            s.Host.ElectionTimeoutMax = Duration(t)),
        new("Host:LeaseDuration", "DURATION", "how long a leader may serve reads locally after quorum contact; 0 for "
            + "no leases (0ms)", (s, t) => s.Host.LeaseDuration = Duration(t)),
        new("Host:CommitRule", "RULE", "copies required to commit, in addition to a majority: copies=N, regions=N, "
            + "region=NAME, comma-separated", (s, t) => s.Host.CommitRule = Rule(t)) { Expand = SettingEntries.Rule },
        new("Host:GroupCommitRules", "GROUP:RULE", "per-group commit rules, separated by semicolons",
            SetGroupCommitRule) { Expand = SettingEntries.GroupRules },
        new("Host:SelfHealing", "MODE", "replace dead voters with learners and move leaders: off, dry-run or on (off)",
            (s, t) => s.Host.SelfHealing = Name<SelfHealingMode>(
                t.Equals("dry-run", StringComparison.OrdinalIgnoreCase) ? nameof(SelfHealingMode.DryRun) : t)),
        new("Host:ReplaceVoterAfter", "DURATION", "silence after which self-healing replaces a voter (10min)", (s, t) =>
            s.Host.ReplaceVoterAfter = Duration(t)),
        new("Host:MoveLeaderAfter", "DURATION", "how long a slow disk or an imbalance lasts before a leader moves "
            + "(1min)", (s, t) => s.Host.MoveLeaderAfter = Duration(t)),
        new("Host:MaxConcurrentMoves", "NUMBER", "how many replicas may move between nodes at one time (4)",
            (s, t) => s.Host.MaxConcurrentMoves = Count(t)),
        new("Host:ClockDriftMax", "NUMBER", "maximum clock drift that leases tolerate, as a fraction (0.1)",
            (s, t) => s.Host.ClockDriftMax = Ratio(t)),
        new("Host:HoldUpgrade", "BOOL", "keep the present formats, so that nodes can be rolled back (false)",
            (s, t) => s.Host.HoldUpgrade = Flag(t)),
        new("Host:AllowSynchronousContinuations", "BOOL", "respond on the thread that completes a call (true)",
            (s, t) => s.Host.AllowSynchronousContinuations = Flag(t)),
        new("Host:ForwardWrites", "BOOL", "forward a write to the leader (true)",
            (s, t) => s.Host.ForwardWrites = Flag(t)),
        new("Host:WriteTimeout", "DURATION", "timeout for a write (10s)", (s, t) => s.Host.WriteTimeout = Duration(t)),
        new("Host:ReadTimeout", "DURATION", "timeout for a linearizable read (5s)", (s, t) => s.Host.ReadTimeout =
            Duration(t)),
        new("Host:PendingBytesMax", "SIZE", "pending writes per group (64MiB)", (s, t) => s.Host.PendingBytesMax =
            Size(t)),
        new("Host:EntryCacheBytesMax", "SIZE", "recent entries in memory per group (4MiB)", (s, t) =>
            s.Host.EntryCacheBytesMax = Size(t)),
        new("Host:DirectLogWrites", "BOOL", "use direct I/O for the log, where supported (true for one store)",
            (s, t) => s.Host.DirectLogWrites = Flag(t)),
        new("Host:LogFlushesMax", "NUMBER", "maximum concurrent log flushes on a slow disk (4 on Linux, else 1)",
            (s, t) => s.Host.LogFlushesMax = Count(t)),
        new("Host:CheckpointLogBytes", "SIZE", "log bytes between checkpoints, shared by all groups (64MiB)", (s, t) =>
            s.Host.CheckpointLogBytes = Size(t)),
        new("Host:LogBytesMax", "SIZE", "log size at which writes are rejected (8GiB)", (s, t) => s.Host.LogBytesMax =
            Size(t)),
        new("Host:DiskReserveBytes", "SIZE", "disk space kept free (256MiB)",
            (s, t) => s.Host.DiskReserveBytes = Size(t)),
        new("Host:MemoryLimitBytes", "SIZE", "memory that the process may use; 0 for the runtime's limit (0)",
            (s, t) => s.Host.MemoryLimitBytes = Size(t)),
        new("Host:SnapshotBytesPerSecondMax", "SIZE", "how fast this node may receive a snapshot (512MiB)",
            (s, t) => s.Host.SnapshotBytesPerSecondMax = Size(t)),
        new("Host:MaxMoveBytesPerSecond", "SIZE", "how fast this node copies a replica that moves to it (64MiB)",
            (s, t) => s.Host.MaxMoveBytesPerSecond = Size(t)),
        new("Host:ScrubInterval", "DURATION", "how often stored files are verified; 0s turns it off (24h)",
            (s, t) => s.Host.ScrubInterval = Duration(t)),
        new("Host:SessionTimeout", "DURATION", "idle log time after which a client session expires (1h)", (s, t) =>
            s.Host.SessionTimeout = Duration(t)),
        new("Host:Seed", "NUMBER", "random seed; 0 generates one (0)", (s, t) => s.Host.Seed =
            ulong.TryParse(t, CultureInfo.InvariantCulture, out ulong seed) ? seed : (ulong)Size(t)),
        new("Host:KeyValue:KeyBytesMax", "SIZE", "largest key (4096)",
            (s, t) => s.Host.KeyValue.KeyBytesMax = SmallSize(t)),
        new("Host:KeyValue:ValueBytesMax", "SIZE", "largest value (1MiB)",
            (s, t) => s.Host.KeyValue.ValueBytesMax = SmallSize(t)),
        new("Host:KeyValue:BatchBytesMax", "SIZE", "largest batch (2MiB)",
            (s, t) => s.Host.KeyValue.BatchBytesMax = SmallSize(t)),
        new("Host:KeyValue:BatchOperationsMax", "NUMBER", "maximum operations in a batch (1024)", (s, t) =>
            s.Host.KeyValue.BatchOperationsMax = Count(t)),
        .. Stores,
        .. Backup.Select(row => row with { Name = $"Backup{row.Name}" }),
        .. Standby.Select(row => row with { Name = $"Standby{row.Name}" }),
        new("Host:Engine:ValueCacheBytesMax", "SIZE", "cache of all groups; 0 derives it from the memory limit (0)",
            (s, t) => s.Host.Engine.ValueCacheBytesMax = Size(t)),
        new("Host:Engine:CompactionDeadRatio", "NUMBER", "share of dead bytes that starts a compaction (0.5)", (s, t) =>
            s.Host.Engine.CompactionDeadRatio = Ratio(t)),
        new("Host:Engine:VersionWindow", (s, t) => s.Host.Engine.VersionWindow = Duration(t)),
        new("Transport:ConnectTimeout", "DURATION", "timeout for a peer's connection (2s)", (s, t) =>
            s.Transport.ConnectTimeout = Duration(t)),
        new("Transport:ReconnectDelayMin", "DURATION", "initial delay before reconnecting to a peer (20ms)", (s, t) =>
            s.Transport.ReconnectDelayMin = Duration(t)),
        new("Transport:ReconnectDelayMax", "DURATION", "maximum delay before reconnecting to a peer (1s)", (s, t) =>
            s.Transport.ReconnectDelayMax = Duration(t)),
        new("Transport:KeepAliveInterval", "DURATION", "idle time before a keep-alive ping to a peer (1s)", (s, t) =>
            s.Transport.KeepAliveInterval = Duration(t)),
        new("Transport:KeepAliveTimeout", "DURATION", "keep-alive ping timeout (2s)",
            (s, t) => s.Transport.KeepAliveTimeout = Duration(t)),
        new("Transport:QueueMessagesMax", "NUMBER", "maximum queued messages per peer (65536)", (s, t) =>
            s.Transport.QueueMessagesMax = Count(t)),
        new("Transport:ControlQueueBytesMax", "SIZE", "maximum queued control messages per peer (16MiB)", (s, t) =>
            s.Transport.ControlQueueBytesMax = Size(t)),
        new("Transport:BulkQueueBytesMax", "SIZE", "maximum queued entries per peer (64MiB)", (s, t) =>
            s.Transport.BulkQueueBytesMax = Size(t)),
        new("Transport:StopGrace", "DURATION", "time for in-flight calls to finish at shutdown (2s)", (s, t) =>
            s.Transport.StopGrace = Duration(t)),
    ];

    private static Setting<T> AddressMap(
        string name, string path, string description, Func<T, IDictionary<NodeId, Uri>> addresses) =>
        new(path, "ID=ADDRESS", description, (s, t) =>
        {
            (int node, string address) = PerNode(t);
            addresses(s)[new(node)] = Address(address, s.DefaultScheme);
        })
        { Name = name, Expand = SettingEntries.PerNode };

    private static void SetMembers(T settings, string text)
    {
        if (text.Length == 0)
        {
            settings.ClearMembers();
            return;
        }

        ClusterMember member = Member(text, settings.DefaultScheme);
        settings.AddMember(member.Address.Port > 0 ? member : throw new FormatException("a port from 1 is expected"));
    }

    private static void SetGroupCommitRule(T settings, string text)
    {
        (string group, CopyRule rule) = GroupRule(text);
        settings.Host.GroupCommitRules[group] = rule;
    }

    private static void SetCluster(T settings, string text)
    {
        (string name, string addresses) = NamedCluster(text, settings.DefaultScheme);
        settings.Host.Standby.Clusters[name] = addresses;
    }

    private static void RefuseHostId(T settings, string text) =>
        throw new FormatException("set ClusterName and NodeId instead of Host:ClusterId and Host:NodeId");

    // An unset variable in a template leaves an empty value.
    private static string? NullIfEmpty(string text) => text.Length > 0 ? text : null;

    private static string? Joined(string text) => NullIfEmpty(string.Join(',', Items(text)));
}
