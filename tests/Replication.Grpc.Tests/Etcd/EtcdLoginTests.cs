using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Access;
using Replication.Etcd.Authentication;
using Replication.Etcd.Protocol;
using Replication.Grpc.Tests.Authorization;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;
using ClusterClient = Replication.Etcd.Protocol.Cluster.ClusterClient;

namespace Replication.Grpc.Tests.Etcd;

[Trait("Size", "Large")]
public sealed class EtcdLoginTests
{
    private const string Failed = "authentication failed, invalid user ID or password";
    private const string Invalid = "invalid auth token";

    [Fact]
    public async Task A_token_lasts_until_the_password_is_set_again()
    {
        await using EtcdCluster cluster = await StartAsync(policy: Allowing("a"));
        (Metadata alice, Metadata bob) = (await cluster.LoginAsync("alice"), await cluster.LoginAsync("bob"));
        await cluster.PutAsync("a", headers: new() { { "authorization", alice[0].Value } });
        using WatchProbe stream = new(cluster.Watches(), alice);
        await stream.CreateAsync("a");

        await FailsAsync(StatusCode.InvalidArgument, "user name is empty", () => cluster.PutAsync("a"));
        await FailsAsync(StatusCode.PermissionDenied, "permission denied", () => cluster.PutAsync("a", headers: bob));
        await FailsAsync(StatusCode.InvalidArgument, Failed, () => cluster.LoginAsync("alice", "wrong"));
        await FailsAsync(StatusCode.InvalidArgument, Failed, () => cluster.LoginAsync("nobody"));
        Assert.Single((await new ClusterClient(cluster.Channel()).MemberListAsync(new())).Members);

        // Another node has only the file.
        PasswordFile other = new(cluster.Passwords, NullLogger.Instance);
        Assert.Equal("alice", other.Verify(alice[0].Value)?.Entry.User);
        cluster.SetPassword("alice");

        await FailsAsync(StatusCode.Unauthenticated, Invalid, stream.NextAsync);
        await FailsAsync(StatusCode.Unauthenticated, Invalid, () => cluster.PutAsync("a", headers: alice));
        await cluster.PutAsync("a", headers: await cluster.LoginAsync("alice"));
    }

    [Theory]
    [InlineData(null)]
    [InlineData(60)]
    public async Task An_expired_token_starts_no_call_but_its_watches_and_leases_continue(int? minutes)
    {
        using TestIssuer clock = new();
        await using EtcdCluster cluster =
            await StartAsync(policy: Allowing("a"), time: clock, tokenLifetime: minutes * TimeSpan.FromMinutes(1));
        Metadata alice = await cluster.LoginAsync("alice");
        PasswordFile users = new(cluster.Passwords, NullLogger.Instance);
        var login = await users.LoginAsync("alice", "secret", default);
        Metadata old = new() { { "token", LoginToken.Issue(login!.Value.Entry, login.Value.Key, expiry: null) } };
        await FailsAsync(StatusCode.Unauthenticated, Invalid, () => cluster.PutAsync("a", headers: old));
        long lease = (await cluster.Leases().LeaseGrantAsync(new() { TTL = 86_400 }, alice)).ID;
        using WatchProbe stream = new(cluster.Watches(), alice);
        await stream.CreateAsync("a");

        clock.Shift = TimeSpan.FromHours(2);

        using var renewals = cluster.Leases().LeaseKeepAlive(alice);
        await renewals.RequestStream.WriteAsync(new() { ID = lease });
        Assert.True(await renewals.ResponseStream.MoveNext() && renewals.ResponseStream.Current.TTL > 0);
        await FailsAsync(StatusCode.Unauthenticated, Invalid, () => cluster.PutAsync("a", headers: alice));
        using WatchProbe late = new(cluster.Watches(), alice);
        await FailsAsync(StatusCode.Unauthenticated, Invalid, late.NextAsync);
        await cluster.PutAsync("a", headers: await cluster.LoginAsync("alice"));
        Assert.Single((await stream.NextAsync()).Events);

        cluster.SetPassword("alice");
        await FailsAsync(StatusCode.Unauthenticated, Invalid, stream.NextAsync);
    }

    [Fact]
    public async Task While_the_upgrade_is_held_tokens_are_those_of_the_previous_release()
    {
        using TestIssuer clock = new();
        await using EtcdCluster cluster =
            await StartAsync(policy: Allowing("a"), time: clock, define: node => node.Options.HoldUpgrade = true);
        Metadata alice = await cluster.LoginAsync("alice");

        clock.Shift = TimeSpan.FromHours(2);

        Assert.StartsWith("etcd1.", alice[0].Value, StringComparison.Ordinal);
        await cluster.PutAsync("a", headers: alice);
    }

    [Fact]
    public void A_password_that_was_not_decoded_is_refused() =>
        Assert.Throws<ArgumentException>(() => PasswordEntry.Create("alice", "caf\uFFFD", 1));

    [Fact]
    public void Tokens_round_trip_and_a_damaged_one_never_gets_another_expiry()
    {
        Random random = new(1);
        PasswordEntry entry = PasswordEntry.Create("alice", "right", 1);
        Dictionary<string, PasswordEntry> users = new() { ["alice"] = entry };
        for (int i = 0; i < 500; i++)
        {
            LoginToken issued = new(entry, DateTimeOffset.FromUnixTimeSeconds(random.Next()));
            char[] text = LoginToken.Issue(entry, entry.DeriveKey("right"), issued.Expiry).ToCharArray();
            Assert.Equal(issued, LoginToken.Verify(new(text), users));
            Assert.Null(LoginToken.Verify(LoginToken.Issue(entry, entry.DeriveKey("wrong"), issued.Expiry), users));

            text[random.Next(text.Length)] = ".1B-é"[random.Next(5)];
            Assert.Equal(issued, LoginToken.Verify(new(text), users) ?? issued);
        }
    }

    [Fact]
    public async Task A_watch_needs_its_whole_range_for_as_long_as_it_runs()
    {
        await using EtcdCluster cluster = await StartAsync(
            policy: Allowing("a"), define: node => node.ReplicatedLogs.Add("audit"),
            configure: node => node.Access.AuditLog = "audit");
        using WatchProbe stream = new(cluster.Watches(), await cluster.LoginAsync("alice"));
        WatchResponse partly = await stream.CreateAsync("a", new() { RangeEnd = Bytes("c") });
        Assert.False((await stream.CreateAsync("a")).Canceled);

        cluster.Nodes.Transports[1].Access!.Update(AccessPolicy.Parse(Allowing("b"), "policy"));
        await cluster.Store().PutAsync("a"u8.ToArray(), "secret"u8.ToArray());

        Assert.Equal("rpc error: code = PermissionDenied desc = etcdserver: permission denied", partly.CancelReason);
        Assert.True(await stream.NextAsync() is { Canceled: true, Events.Count: 0 });
        await Wait.UntilAsync(() => cluster.Nodes[1].ReplicatedLog("audit")
            .ReadAsync(1, ReadConsistency.ConsistentPrefix).Select(record => AuditEvent.FromJson(record.Value.Span))
            .AnyAsync(entry => entry is { Kind: AuditKind.Denied, Operation: "etcdserverpb.Watch/Watch" }).AsTask());
    }

    [Fact]
    public async Task A_revoked_stream_is_released_although_its_client_does_not_read()
    {
        await using EtcdCluster cluster = await StartAsync(policy: Allowing("a"), time: new FastTimers());
        Metadata alice = await cluster.LoginAsync("alice");
        using WatchProbe stream = new(cluster.Watches(), alice);
        await stream.CreateAsync("a");
        await cluster.PutAsync("a", new('v', 1 << 20), alice);
        await cluster.PutAsync("a", new('v', 1 << 20), alice);

        cluster.SetPassword("alice");

        await Wait.UntilAsync(() => cluster.Store().WatchCount == 0);
    }

    [Fact]
    public async Task An_invalid_password_file_changes_nothing()
    {
        await using EtcdCluster cluster = await StartAsync(policy: Allowing("a"));
        PasswordFile users = new(cluster.Passwords, NullLogger.Instance);
        await File.WriteAllTextAsync(cluster.Passwords, "# users\r\ncarol:hunter2\r\n");

        users.Reload();
        ArgumentException error = Assert.Throws<ArgumentException>(() => cluster.SetPassword("dave"));

        Assert.NotNull(await users.LoginAsync("bob", "secret", default));
        Assert.StartsWith("Line 2 ", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Concurrent_password_changes_are_all_kept()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("passwords-");
        string path = Path.Combine(folder.FullName, "users");
        PasswordEntry[] entries = [.. Enumerable.Range(0, 6).Select(i => PasswordEntry.Create($"u{i}", "secret", 1))];

        Parallel.ForEach(entries, entry => Assert.True(PasswordFile.Set(path, entry)));
        Assert.False(PasswordFile.Set(path, entries[0]));

        Assert.Equal(entries.Select(entry => entry.ToLine()), File.ReadAllLines(path).Order(StringComparer.Ordinal));
        Assert.Single(folder.GetFiles());
        folder.Delete(recursive: true);
    }

    [Fact]
    public void Entries_round_trip_and_damaged_ones_accept_no_other_password()
    {
        Random random = new(1);
        for (int i = 0; i < 500; i++)
        {
            PasswordEntry entry = PasswordEntry.Create($"u{random.GetString("a:# é.", i % 6)}r", "right", 1);
            char[] line = entry.ToLine().ToCharArray();
            Assert.Equal(entry, PasswordEntry.Parse(new(line)));

            line[random.Next(line.Length)] = ":= 0B%é"[random.Next(7)];
            Assert.False(PasswordEntry.Parse(new(line)) is { } damaged && damaged.Accepts(damaged.DeriveKey("wrong")));
        }
    }

    private static string Allowing(string prefix) => $$"""
        version: 1
        principals: {alice: [{subject: alice, issuer: etcd}]}
        rules: [{principals: [alice], stores: [kv], prefixes: ['{{prefix}}'], allow: [read, write]}]
        """;
}
