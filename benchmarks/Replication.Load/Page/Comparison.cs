using Replication.Load.Parts;
using Replication.Load.Standby;

namespace Replication.Load.Page;

/// <summary>A row of the page: one figure beside another from the same passes.</summary>
/// <param name="Target">The ratio that the project aims for; 0 for none.</param>
/// <param name="IsTime">Whether less is better. The ratio is then inverted, so above 1 always means faster.</param>
internal sealed record Comparison(string Label, string Figure, string Other, double Target = 0, bool IsTime = false)
{
    public static Comparison[] Distant { get; } =
    [
        WithBaseline("Keys scanned/s", "distant-scan", 0.9),
        WithBaseline("Appends/s of one producer", "distant-append", 0.9),
        WithBaseline("Records replayed/s", "distant-replay", 0),
        WithBaseline("Keys/s of an active-active backlog", "link-merge", 0),
        WithBaseline("Lag of a watcher of 1% of the keys, ms", "distant-watch", 0) with { IsTime = true },
    ];

    public static Comparison[] Standby { get; } =
    [
        .. CopiedData.All.SelectMany(data => new Comparison[]
        {
            new($"{data.Label}: a standby's backlog, against batched writes",
                $"{data.Name}/backlog/replication", $"{data.Name}/writes/replication", 0.7),
            new($"{data.Label}: a standby's first copy, against its backlog",
                $"{data.Name}/copy/replication", $"{data.Name}/backlog/replication", 0.8),
        }),
    ];

    public static Comparison[] Etcd { get; } =
    [
        WithEtcd("Puts/s, 1 client", "put-1", 1.8),
        WithEtcd("Puts/s, 256 clients", "put-256", 4.5),
        WithEtcd("Puts/s, pipelined", "pipelined", 7),
        WithEtcd("Gets/s, 256 clients", "get", 7),
        WithEtcd("100-key scans/s, 256 clients", "scan", 2),
        WithEtcd("Puts/s of one writer, each delivered to 1,000 watchers", "watch", 1.5),
        WithEtcd("Puts/s in the fifth second after start", "start", 3.5),
        WithEtcd("A `get` from the shell, ms", "shell", 0.667) with { IsTime = true },
        WithEtcd("Write pause when the leader is killed, ms", "failover", 0) with { IsTime = true },
    ];

    public static Comparison[] EtcdApi { get; } =
    [
        WithEtcd("`Put` calls/s, 256 clients", "api-put", 3),
        WithEtcd("`Range` calls/s for one key, 256 clients", "api-get", 3),
        WithEtcd("Kubernetes updates/s, 256 clients", "api-update", 3),
        WithEtcd("Keys listed/s: 100,000 in pages of 500", "list-100000-500", 0),
        WithEtcd("Keys listed/s: 100,000 in pages of 10,000", "list-100000-10000", 1.5),
        WithEtcd("Keys listed/s: 1,000,000 in pages of 10,000", "list-1000000-10000", 0),
    ];

    /// <summary>Gets the rows whose target is that ten times the keys take at most twelve times as long.</summary>
    public static Comparison[] Lists { get; } =
    [
        new("Lists in pages of 500", "list-1000000-500/replication", "list-100000-500/replication", 0.834),
        new("Lists in pages of 10,000", "list-1000000-10000/replication", "list-100000-10000/replication", 0.834),
    ];

    public static Comparison[] Variants { get; } =
    [
        new("Mutual TLS for clients and peers", "variant/tls", "variant/plain"),
        new("The portable build, once warm", "variant/portable", "variant/plain"),
    ];

    /// <summary>Gets the rows whose target is that watchers add at most 10% to the nodes' CPU time per put.</summary>
    public static Comparison[] Watchers { get; } =
    [
        new("10,000 idle watchers", "idle-watchers/with/cpu", "idle-watchers/without/cpu", 0.91, IsTime: true),
        new("The same, just after they start", "new-watchers/with/cpu", "new-watchers/without/cpu", 0.91, IsTime: true),
    ];

    public static Comparison[] Encryption { get; } =
    [
        new("Encrypted puts/s", "encryption/put", "encryption/plain-put", 0.9),
        new("Encrypted gets/s", "encryption/get", "encryption/plain-get", 0.9),
    ];

    public static Comparison[] Streams { get; } =
    [
        new("256-byte appends/s, against JetStream", "append/replication", "append/jetstream", 6),
        new("256-byte appends/s, against Valkey", "append/replication", "append/valkey"),
        new("Pipelined puts/s, against Valkey", "pipelined/replication", "pipelined/valkey"),
        new("Records replayed/s, against JetStream", "replay/replication", "replay/jetstream", 1.5),
        new("Records imported/s, against batched puts", "import/tool", "import/batches", 0.8),
    ];

    public static Comparison[] LargeRecords { get; } =
    [
        .. from medium in LargeRecordsPart.Media
           from size in LargeRecordsPart.SizesKiB
           let figure = $"{medium.Figure}-{size}"
           select new Comparison($"MB/s of {size} KiB records{medium.Label}, against three plain files",
               $"{figure}/replication", $"{figure}/files", medium.Label is not "" ? 0 : size < 4 ? 0.5 : 0.8),
    ];

    /// <summary>Gets the comparisons with the last release that the command prints, and the page does not show.
    /// </summary>
    public static Comparison[] Progress { get; } =
    [
        WithBaseline("Unary gets/s, 256 clients", "release-get", 0.9),
        WithBaseline("Unary puts/s, 256 clients", "release-put", 0.9),
        WithBaseline("Pipelined puts/s, 256 in flight", "release-256", 0.9),
        WithBaseline("Pipelined puts/s, 4,096 in flight", "release-4096", 0.9),
        WithBaseline("Overwrites/s with data ten times the cache and 0.5 ms injected into each read", "cold", 0.9),
        WithBaseline("Overwrites/s of 3,000,000 keys, from 5 s after their load", "large-put", 0.9),
        WithBaseline("The same, after 25 s of overwrites", "large-put-later", 0.9),
        WithBaseline("Peak memory of a node after those, MiB", "write-memory", 0) with { IsTime = true },
        WithBaseline("Pipelined puts/s", "pipelined", 1.7),
        WithBaseline("256-byte appends/s", "append", 2),
        WithBaseline("Records replayed/s", "replay", 0.9),
        .. CopiedData.All.Select(data => WithBaseline($"{data.Label}: a standby's backlog", $"{data.Name}/backlog", 0)),
        .. from medium in LargeRecordsPart.Media
           from size in LargeRecordsPart.SizesKiB
           select WithBaseline($"MB/s of {size} KiB records{medium.Label}", $"{medium.Figure}-{size}", 0),
        .. from distance in LatencyPart.Distances
           from load in LatencyPart.Loads
           let figure = $"{distance.Name}-{load.Name}"
           select new Comparison($"{distance.Label}: {load.Label}, median",
               $"{figure}/replication/p50", $"{figure}/baseline/p50", 0.95, IsTime: true),
    ];

    public static Comparison[] Embedded { get; } =
    [
        new("Embedded commands/s, 256 in flight", "embedded/replication", "embedded/dotnext", 1),
    ];

    public double[] Ratios(PageResults results) =>
        IsTime ? results.Ratios(Other, Figure) : results.Ratios(Figure, Other);

    private static Comparison WithBaseline(string label, string figure, double target) =>
        new(label, $"{figure}/replication", $"{figure}/baseline", target);

    private static Comparison WithEtcd(string label, string figure, double target) =>
        new(label, $"{figure}/replication", $"{figure}/etcd", target);
}
