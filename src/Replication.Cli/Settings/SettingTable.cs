using Replication.Cli.Http;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Cli.Settings;

/// <summary>Every setting of a node process, in the order of <c>--help</c>.</summary>
internal static class SettingTable
{
    public static readonly IReadOnlyList<Setting> All =
    [
        new("NodeId", "ID", "id of this node, at least 1 (run: by default, the --member with this host name)",
            (s, t) => s.Host.NodeId = Node(t)),
        new("ClusterId", "UUID", "cluster id or ClusterName, the same on all nodes", (s, t) =>
            (s.Host.ClusterId, s.Host.ClusterName) = (ClusterText.IdOf(t), t)),
        new("DataDirectory", "PATH", "where the node keeps its files", (s, t) => s.DataDirectory = Path(t)),
        new("Listen", "IP:PORT", "where to listen; port 0 takes a free one (default: the member's address)", (s, t) =>
            s.Listen = EndPoint(t)),
        new("Http", "ADDRESS", "serve metrics, health checks and the dashboard at IP:PORT or https://IP:PORT",
            (s, t) => s.Http = HttpAddress.Parse(t)),
        new("HttpAnonymous", "NAMES", "what --http shows to everyone although clients need a certificate: metrics, "
            + "dashboard (none)", (s, t) => s.HttpAnonymous =
                Names(t).Aggregate(HttpPages.None, (all, name) => all | Name<HttpPages>(name))),
        .. EtcdSettings.All,
        new("Peer", "ID=ADDRESS", "where this node reaches a peer (default: the member's address); once per peer",
            SetPeer) { IsPerNode = true },
        new("Advertise", "ID=ADDRESS", "node address advertised to clients (default: the member's address); once "
            + "per node", SetAdvertised) { IsPerNode = true },
        new("Member", SettingText.MemberForm, "a founding member, for init or --wait-for-bootstrap; once per member",
            SetMember) { IsPerNode = true },
        new("RegionPriorities", "NAME=PRIORITY,...", "with --member or --add: preferred leader regions; a member's own "
            + "priority then ranks it within its region", (s, t) => s.RegionPriorities = Priorities(t)),
        new("Join", "BOOL", "init only: join an existing cluster; --member names this node and some of its "
            + "members (false)", (s, t) => s.Join = Flag(t)),
        new("WaitForBootstrap", "BOOL", "run only: an empty node waits for 'replication bootstrap', 'node add' or "
            + "'node replace'; needs --member or --listen (false)", (s, t) => s.WaitForBootstrap = Flag(t)),
        new("Endpoints", "ADDRESSES", "addresses of running nodes, comma-separated", (s, t) =>
            s.Change.Endpoints = [.. Names(t).Select(name => Address(name, s.DefaultScheme))]),
        new("Add", SettingText.MemberForm, "members only: add a voter or promote a learner; once "
            + "per node", (s, t) => s.Change.Voters.Add(Member(t, s.DefaultScheme))) { IsPerNode = true },
        new("Learner", SettingText.LearnerForm, "members only: add a non-voting member that receives the log; "
            + "once per node", (s, t) => s.Change.Learners.Add(Learner(t, s.DefaultScheme))) { IsPerNode = true },
        new("Remove", "IDS", "members only: nodes to remove, comma-separated", (s, t) =>
            s.Change.Removed = [.. Names(t).Select(Node)]),
        new("Groups", "NAMES", "members only: groups to list or change, comma-separated (default: all)", (s, t) =>
            s.Change.Groups = Names(t)),
        new("ChangeTimeout", "DURATION", "timeout for a change of a node, or of one group's members (5min)", (s, t) =>
            s.Change.Timeout = Duration(t)),
        new("Stores", "NAMES", "key-value stores, comma-separated (default: kv)", (s, t) => s.Stores = Names(t)),
        new("Logs", "NAMES", "replicated logs, comma-separated (default: none)", (s, t) => s.Logs = Names(t)),
        new("Certificate", "PATH", "PEM or PFX file of the certificate and its chain; without it: plain text on "
            + "loopback", (s, t) => s.Certificates.CertificatePath = Path(t)),
        new("CertificateKey", "PATH", "PEM file of its private key, unless the certificate file contains it", (s, t) =>
            s.Certificates.KeyPath = Path(t)),
        new("CertificatePasswordFile", "PATH", "file with the password of the PFX file or the key", (s, t) =>
            s.Certificates.PasswordPath = Path(t)),
        new("CertificatePassword", "TEXT", "that password; set it in the environment, as others can see a command line",
            (s, t) => s.Certificates.Password = t),
        new("Authority", "PATH", "PEM file of the authorities that sign nodes and clients", (s, t) =>
            s.Certificates.AuthorityPath = Path(t)),
        new("EncryptionKey", "FILE", "key file for encryption at rest, from 'replication keys create'", (s, t) =>
            s.Host.EncryptionKey = Path(t)),
        .. AccessSettings.Server,
        .. AccessSettings.Client,
        new("MaxClientConnections", "NUMBER", "connection limit; 0 derives it from open-file and memory limits (0)",
            (s, t) => s.Network.MaxClientConnections = Count(t)),
        new("RequireClientCertificate", "BOOL", "true admits only clients with a certificate, false also anonymous "
            + "ones; TLS needs this or --policy", (s, t) => s.Network.RequireClientCertificate = Flag(t)),
        new("AllowPlaintextBeyondLoopback", "BOOL", "allow unencrypted traffic: anyone on the network can read and "
            + "change it (false)", (s, t) => s.Network.AllowPlaintextBeyondLoopback = Flag(t)),
        new("AcceptDataLoss", "UUID", "recover-quorum only: the cluster that may lose acknowledged data", (s, t) =>
            s.AcceptDataLoss = ClusterId(t)),
        new("ExitWithInput", "BOOL", "exit at once when standard input closes, for programs that start nodes", (s, t) =>
            s.ExitWithInput = Flag(t)),
        new("LogLevel", "LEVEL", "Trace, Debug, Information, Warning, Error, Critical, None", (s, t) => s.LogLevel =
            Level(t)),
        new("Timing", "PRESET", "defaults for heartbeats and elections: lan, or wan for nodes in several regions (lan)",
            (s, t) => s.Host.Timing = Name<TimingPreset>(t)),
        new("HeartbeatInterval", "DURATION", "time between heartbeats (50ms)", (s, t) => s.Host.HeartbeatInterval =
            Duration(t)),
        new("IdleHeartbeatInterval", "DURATION", "heartbeat interval of idle groups; 0 for automatic (0ms)",
            (s, t) => s.Host.IdleHeartbeatInterval = Duration(t)),
        new("ElectionTimeoutMin", "DURATION", "minimum election timeout (300ms)", (s, t) =>
            s.Host.ElectionTimeoutMin = Duration(t)),
        new("ElectionTimeoutMax", "DURATION", "maximum election timeout (600ms)", (s, t) =>
            s.Host.ElectionTimeoutMax = Duration(t)),
        new("LeaseDuration", "DURATION", "how long a leader may serve reads locally after quorum contact; 0 for no "
            + "leases (0ms)", (s, t) => s.Host.LeaseDuration = Duration(t)),
        new("CommitRule", "RULE", "copies required to commit, in addition to a majority: copies=N, regions=N, "
            + "region=NAME, comma-separated", (s, t) => s.Host.CommitRule = Rule(t)),
        new("GroupCommitRules", "GROUP:RULE", "per-group commit rules, separated by semicolons",
            SetGroupCommitRules),
        new("SelfHealing", "MODE", "replace dead voters with learners and move leaders: off, dry-run or on (off)",
            (s, t) => s.Host.SelfHealing = Name<SelfHealingMode>(
                t.Equals("dry-run", StringComparison.OrdinalIgnoreCase) ? nameof(SelfHealingMode.DryRun) : t)),
        new("ReplaceVoterAfter", "DURATION", "silence after which self-healing replaces a voter (10min)", (s, t) =>
            s.Host.ReplaceVoterAfter = Duration(t)),
        new("MoveLeaderAfter", "DURATION", "how long a slow disk or an imbalance lasts before a leader moves (1min)",
            (s, t) => s.Host.MoveLeaderAfter = Duration(t)),
        new("MaxConcurrentMoves", "NUMBER", "how many replicas may move between nodes at one time (4)",
            (s, t) => s.Host.MaxConcurrentMoves = Count(t)),
        new("ClockDriftMax", "NUMBER", "maximum clock drift that leases tolerate, as a fraction (0.1)",
            (s, t) => s.Host.ClockDriftMax = Ratio(t)),
        new("HoldUpgrade", "BOOL", "keep the present formats, so that nodes can be rolled back (false)",
            (s, t) => s.Host.HoldUpgrade = Flag(t)),
        new("AllowSynchronousContinuations", "BOOL", "respond on the thread that completes a call (true)", (s, t) =>
            s.Host.AllowSynchronousContinuations = Flag(t)),
        new("ForwardWrites", "BOOL", "forward a write to the leader (true)", (s, t) => s.Host.ForwardWrites = Flag(t)),
        new("WriteTimeout", "DURATION", "timeout for a write (10s)", (s, t) => s.Host.WriteTimeout = Duration(t)),
        new("ReadTimeout", "DURATION", "timeout for a linearizable read (5s)", (s, t) => s.Host.ReadTimeout =
            Duration(t)),
        new("PendingBytesMax", "SIZE", "pending writes per group (64MiB)", (s, t) => s.Host.PendingBytesMax =
            Size(t)),
        new("EntryCacheBytesMax", "SIZE", "recent entries in memory per group (4MiB)", (s, t) =>
            s.Host.EntryCacheBytesMax = Size(t)),
        new("DirectLogWrites", "BOOL", "use direct I/O for the log, where supported (true for one store)",
            (s, t) => s.DirectLogWrites = Flag(t)),
        new("LogFlushesMax", "NUMBER", "maximum concurrent log flushes on a slow disk (4 on Linux, else 1)", (s, t) =>
            s.Host.LogFlushesMax = Count(t)),
        new("CheckpointLogBytes", "SIZE", "log bytes between checkpoints, shared by all groups (64MiB)", (s, t) =>
            s.Host.CheckpointLogBytes = Size(t)),
        new("LogBytesMax", "SIZE", "log size at which writes are rejected (8GiB)", (s, t) => s.Host.LogBytesMax =
            Size(t)),
        new("DiskReserveBytes", "SIZE", "disk space kept free (256MiB)", (s, t) => s.Host.DiskReserveBytes = Size(t)),
        new("MemoryLimitBytes", "SIZE", "memory that the process may use; 0 for the runtime's limit (0)",
            (s, t) => s.Host.MemoryLimitBytes = Size(t)),
        new("SnapshotBytesPerSecondMax", "SIZE", "how fast this node may receive a snapshot (512MiB)",
            (s, t) => s.Host.SnapshotBytesPerSecondMax = Size(t)),
        new("MaxMoveBytesPerSecond", "SIZE", "how fast this node copies a replica that moves to it (64MiB)",
            (s, t) => s.Host.MaxMoveBytesPerSecond = Size(t)),
        new("ScrubInterval", "DURATION", "how often stored files are verified; 0s turns it off (24h)",
            (s, t) => s.Host.ScrubInterval = Duration(t)),
        new("SessionTimeout", "DURATION", "idle log time after which a client session expires (1h)", (s, t) =>
            s.Host.SessionTimeout = Duration(t)),
        new("Seed", "NUMBER", "random seed; 0 generates one (0)", (s, t) => s.Host.Seed = (ulong)Size(t)),
        new("KeyBytesMax", "SIZE", "largest key (4096)", (s, t) => s.Host.KeyValue.KeyBytesMax = SmallSize(t)),
        new("ValueBytesMax", "SIZE", "largest value (1MiB)", (s, t) => s.Host.KeyValue.ValueBytesMax = SmallSize(t)),
        new("BatchBytesMax", "SIZE", "largest batch (2MiB)", (s, t) => s.Host.KeyValue.BatchBytesMax = SmallSize(t)),
        new("BatchOperationsMax", "NUMBER", "maximum operations in a batch (1024)", (s, t) =>
            s.Host.KeyValue.BatchOperationsMax = Count(t)),
        .. StoreSettings.All,
        .. BackupSettings.All,
        .. StandbySettings.All,
        new("ValueCacheBytesMax", "SIZE", "cache of all groups; 0 derives it from the memory limit (0)", (s, t) =>
            s.Host.Engine.ValueCacheBytesMax = Size(t)),
        new("CompactionDeadRatio", "NUMBER", "share of dead bytes that starts a compaction (0.5)", (s, t) =>
            s.Host.Engine.CompactionDeadRatio = Ratio(t)),
        new("ConnectTimeout", "DURATION", "timeout for a peer's connection (2s)", (s, t) =>
            s.Network.ConnectTimeout = Duration(t)),
        new("ReconnectDelayMin", "DURATION", "initial delay before reconnecting to a peer (20ms)", (s, t) =>
            s.Network.ReconnectDelayMin = Duration(t)),
        new("ReconnectDelayMax", "DURATION", "maximum delay before reconnecting to a peer (1s)", (s, t) =>
            s.Network.ReconnectDelayMax = Duration(t)),
        new("KeepAliveInterval", "DURATION", "idle time before a keep-alive ping to a peer (1s)", (s, t) =>
            s.Network.KeepAliveInterval = Duration(t)),
        new("KeepAliveTimeout", "DURATION", "keep-alive ping timeout (2s)", (s, t) => s.Network.KeepAliveTimeout =
            Duration(t)),
        new("QueueMessagesMax", "NUMBER", "maximum queued messages per peer (65536)", (s, t) =>
            s.Network.QueueMessagesMax = Count(t)),
        new("ControlQueueBytesMax", "SIZE", "maximum queued control messages per peer (16MiB)", (s, t) =>
            s.Network.ControlQueueBytesMax = Size(t)),
        new("BulkQueueBytesMax", "SIZE", "maximum queued entries per peer (64MiB)", (s, t) =>
            s.Network.BulkQueueBytesMax = Size(t)),
        new("StopGrace", "DURATION", "time for in-flight calls to finish at shutdown (2s)", (s, t) =>
            s.Network.StopGrace = Duration(t)),
    ];

    private static void SetPeer(NodeSettings settings, string text)
    {
        (int node, string address) = PerNode(text);
        settings.Network.PeerAddresses[new NodeId(node)] = Address(address, settings.DefaultScheme);
    }

    private static void SetAdvertised(NodeSettings settings, string text)
    {
        (int node, string address) = PerNode(text);
        settings.Network.AdvertisedAddresses[new NodeId(node)] = Address(address, settings.DefaultScheme);
    }

    private static void SetGroupCommitRules(NodeSettings settings, string text)
    {
        foreach ((string group, string rule) in GroupRules(text))
        {
            settings.Host.GroupCommitRules[group] = Rule(rule);
        }
    }

    private static void SetMember(NodeSettings settings, string text)
    {
        ClusterMember member = Member(text, settings.DefaultScheme);
        settings.Members[member.NodeId.Value] = member;
    }
}
