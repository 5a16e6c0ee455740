namespace Replication.Cli.Help;

/// <summary>The commands or options for one task, by name.</summary>
/// <param name="Title">The task.</param>
/// <param name="Common">Those that <c>--help</c> lists.</param>
/// <param name="Rare">Those that only <c>--help-all</c> lists.</param>
internal sealed record HelpTopic(string Title, string[] Common, string[] Rare)
{
    public static HelpTopic[] Commands =>
    [
        new("Start a cluster", ["dev", "run", "bootstrap"], ["init"]),
        new("Read and write", ["put", "get", "delete", "scan", "watch", "txn", "log"],
            ["increment", "ttl", "expire", "outcome", "compact", "purge", "index", "queue"]),
        new("Coordinate", ["lock"], ["elect", "lease"]),
        new("Check and change a cluster", ["status", "doctor", "node", "store"],
            ["members", "rebalance", "transfer-leader", "confirm-clock"]),
        new("Back up and move data", ["backup", "undo", "import", "export"], []),
        new("Connect clusters", ["standby", "link"], ["gateway", "explain"]),
        new("Secure", ["certs", "keys", "policy"], ["token", "audit", "etcd-password"]),
        new("Recover from damage", [], ["inspect", "repair", "recover", "override-stop", "recover-quorum", "salvage"]),
        new("Options", ["json", "version", "help", "help-all"], []),
    ];

    public static HelpTopic[] RunOptions =>
    [
        new("Node and cluster", ["config", "data-directory", "cluster-id", "node-id", "member", "wait-for-bootstrap"],
            ["region-priorities", "exit-with-input", "stop-grace", "seed"]),
        new("Stores and logs", ["stores", "logs"],
        [
            "default-consistency", "max-history-age", "max-history-bytes", "max-held-history-bytes", "key-bytes-max",
            "value-bytes-max", "batch-bytes-max", "batch-operations-max", "max-leases", "max-watchers",
            "store-overrides",
        ]),
        new("Network", ["listen", "timing"],
        [
            "advertise", "peer", "max-client-connections", "connect-timeout", "reconnect-delay-min",
            "reconnect-delay-max", "keep-alive-interval", "keep-alive-timeout", "queue-messages-max",
            "control-queue-bytes-max", "bulk-queue-bytes-max",
        ]),
        new("Security",
            ["certificate", "certificate-key", "authority", "require-client-certificate", "policy", "encryption-key"],
        [
            "certificate-password-file", "certificate-password", "token-keys",
            "token-authority", "token-issuer", "token-audience", "audit-log", "allow-plaintext-beyond-loopback",
        ]),
        new("Monitoring", ["http", "log-level"], ["http-anonymous"]),
        new("Backups", ["backup-to", "backup-interval", "backup-keep"],
        [
            "backup-full-interval", "backup-offset", "backup-groups", "backup-compress", "backup-omit-history",
            "backup-s3-endpoint", "backup-s3-region", "backup-s3-single-writer",
        ]),
        new("Standby cluster", ["standby-clusters", "standby-primary", "standby-arbiter"],
        [
            "standby-arbiter-store", "standby-lease-duration", "standby-max-lag", "standby-exclude",
            "standby-forward-to-primary",
        ]),
        new("Memory and disk", ["memory-limit-bytes"],
        [
            "value-cache-bytes-max", "entry-cache-bytes-max", "pending-bytes-max", "disk-reserve-bytes",
            "log-bytes-max", "checkpoint-log-bytes", "compaction-dead-ratio", "scrub-interval", "direct-log-writes",
            "log-flushes-max",
        ]),
        new("etcd clients", ["etcd"], ["etcd-store", "etcd-advertise", "etcd-passwords", "etcd-token-lifetime"]),
        new("Upgrades", ["hold-upgrade"], []),
        new("Self-healing and moves", [],
        [
            "self-healing", "replace-voter-after", "move-leader-after", "max-concurrent-moves",
            "max-move-bytes-per-second", "snapshot-bytes-per-second-max",
        ]),
        new("Consensus", [],
        [
            "commit-rule", "group-commit-rules", "heartbeat-interval", "idle-heartbeat-interval",
            "election-timeout-min", "election-timeout-max", "lease-duration", "clock-drift-max",
        ]),
        new("Requests", [],
            ["write-timeout", "read-timeout", "session-timeout", "forward-writes", "allow-synchronous-continuations"]),
    ];
}
