using Microsoft.Extensions.Time.Testing;
using Replication.Hosting;

namespace Replication.Access.Tests;

public sealed class AuditTests
{
    private readonly RecordingLogger _log = new();

    [Fact]
    public async Task A_flood_is_counted_exactly_and_hides_no_administrative_action()
    {
        FakeTimeProvider time = new();
        await using AuditTrail audit = new(_log, time: time);
        Parallel.For(0, 20_000, i => audit.Record(new(AuditKind.Denied) { Principal = $"caller\n{i}" }));
        audit.Record(new(AuditKind.Admin) { Operation = "Compact" });
        time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal(20 + 1 + 11, _log.Entries.Count);
        Assert.Equal(20_001, _log.Entries.Sum(entry => (long)entry.Fields["Count"]!));
        Assert.Single(_log.Entries, entry => entry.Fields["Operation"] is "Compact");
        Assert.All(_log.Entries, entry => Assert.DoesNotContain('\n', entry.Text));
    }

    [Fact]
    public async Task Allowed_access_is_recorded_where_a_rule_asks_for_it()
    {
        await using AuditTrail audit = new(_log);
        string text = YamlOf("allow: [read, admin]", "prefixes: a, audit: true")
            + "residency: {stores: kv, prefixes: b, audit: true}";
        await using AccessController access = new(AccessPolicy.Parse(text), audit) { Region = "eu" };

        access.DemandKey(Ana, AccessRights.Read, "kv", "a"u8, "audited");
        access.DemandKey(Ana, AccessRights.Read, "kv", "c"u8, "plain");
        access.DemandKey(new() { Subject = "x", Region = "eu" }, AccessRights.Read, "kv", "b"u8, "local");
        access.DemandKey(new() { Subject = "x", Region = "us" }, AccessRights.Read, "kv", "b"u8, "crossing");
        access.DemandAll(Ana, AccessRights.Admin, "kv", KeyRange.Prefix("c"), "admin");

        Assert.Equal(["audited", "crossing", "admin"], _log.Entries.Skip(1).Select(entry => entry.Fields["Operation"]));
    }

    [Fact]
    public async Task A_denial_needs_no_quorum_and_reaches_the_log_later()
    {
        await using TestCluster cluster = NewCluster(nodes: 2);
        ReplicaHost host = await cluster.StartNodeAsync(1);
        await using AuditTrail audit = new(_log, "1");
        await using AccessController access = new(PolicyOf("allow: write"), audit);
        audit.AttachLog("audit", () => host.ReplicatedLog("audit"));

        await DeniedAsync(() => new AuthorizedStore(host.KeyValueStore("kv"), access, Ana).GetAsync(Bytes("k")));
        Assert.Throws<AccessDeniedException>(() => access.DemandAll(Ana, AccessRights.Write, "audit", default, "Trim"));
        await cluster.StartNodeAsync(2);

        AuditEvent read = await host.ReplicatedLog("audit").SubscribeAsync(1)
            .Select(record => AuditEvent.FromJson(record.Value.Span)!).FirstAsync(e => e.Kind == AuditKind.Denied)
            .AsTask().WaitAsync(Wait.Patience);
        Assert.Equal(("1", "subject:ana", "kv", "key 'k'"), (read.Node, read.Principal, read.Store, read.Target));
    }

    [Fact]
    public async Task The_log_keeps_only_the_newest_records()
    {
        await using TestCluster cluster = NewCluster();
        ReplicatedLog log = (await cluster.StartOnlyNodeAsync()).ReplicatedLog("audit");
        await using AuditTrail audit = new(_log);
        audit.AttachLog("audit", () => log, maxRecords: 10);
        for (int i = 0; i < 31; i++)
        {
            audit.Record(new(AuditKind.Admin));
        }

        await log.SubscribeAsync(31).AnyAsync().AsTask().WaitAsync(Wait.Patience);

        var trimmed = await Assert.ThrowsAsync<LogTrimmedException>(async () => await log.ReadAsync(1).AnyAsync());
        Assert.Equal(21, trimmed.FirstPosition);
    }

    [Fact]
    public void Version_1_records_stay_readable()
    {
        const string Stored = """{"kind":"Denied","version":1,"id":"00000000-0000-0000-0000-000000000001","time":"""
            + "\"2026-01-02T03:04:05+00:00\",\"principal\":\"subject:ana\",\"count\":7}";

        Assert.Equal(Stored, AuditEvent.FromJson(Bytes(Stored).Span)!.ToJson());
        Assert.Null(AuditEvent.FromJson("""{"kind":"Denied","version":2}"""u8));
        Assert.Null(AuditEvent.FromJson("{}"u8));
    }
}
