using System.Diagnostics;
using System.Text;
using Replication.Access;

namespace Replication.ProcessTests.Commands;

public sealed class PolicyCommandTests : ToolTestBase
{
    [Fact]
    public async Task A_policy_is_checked_tested_and_explained()
    {
        string file = PathOf("policy.yaml");
        await File.WriteAllTextAsync(file, """
            version: 1
            rules: {principals: "*", stores: kv, prefixes: a/, allow: read}
            tests:
              - {caller: {subject: ana}, store: kv, key: a/1, allow: read, deny: write}
              - {caller: {subject: ana}, store: kv, deny: read}
            """);

        string[] explained = Lines(await SucceedAsync("policy", "explain", file, "a/1", "--subject", "ana"));
        Assert.Equal(("read: allowed", $"{file}:2: allow read"), (explained[0], explained[^1]));
        var tested = await RunAsync("policy", "test", file);
        Assert.Equal(13, tested.ExitCode);
        Assert.Equal(
            [$"{file}:5: subject:ana is allowed read on all keys of 'kv'", "1 passed, 1 failed"], Lines(tested.Output));
        await File.AppendAllTextAsync(file, "\nprincipals: {unused: {subject: bob}}");
        await FailAsync(2, $"Warning: {file}:6: No rule names", "policy", "check", file, "--strict");
        await File.AppendAllTextAsync(file, "\nrule: []");
        await FailAsync(2, $"{file}:7: Unknown key 'rule'", "policy", "check", file);
    }

    [Fact]
    public Task Audit_prints_retained_events_once() => WithDevAsync(["--nodes", "1", "--logs", "audit"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteReplicatedLog log = client.ReplicatedLog("audit");
        AuditEvent denial = new(AuditKind.Denied) { Id = Guid.NewGuid(), Principal = "subject:ana" };
        foreach (AuditEvent entry in (AuditEvent[])[new(AuditKind.Denied), denial, denial, new(AuditKind.Admin)])
        {
            (await log.AppendAsync(Encoding.UTF8.GetBytes(entry.ToJson()))).EnsureCommitted();
        }

        (await log.TrimAsync(2)).EnsureCommitted();

        Assert.Equal([denial.ToJson()], Lines(await SucceedAsync("audit", "--kind", "denied", "--json")));
    });

    [Fact]
    public Task Audit_fails_if_events_are_trimmed_as_it_reads() => WithDevAsync(["--nodes=1", "--logs=a"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteReplicatedLog log = client.ReplicatedLog("a");

        // Each line fills the pipe, and all of them exceed what the connection buffers.
        for (int i = 0; i < 64; i++)
        {
            AuditEvent entry = new(AuditKind.Admin) { Id = Guid.NewGuid(), Detail = new('x', 512 << 10) };
            await log.AppendAsync(Encoding.UTF8.GetBytes(entry.ToJson()));
        }

        Process audit = Start("audit", "--log=a");
        await NextLineAsync(audit);
        await log.TrimAsync(64);

        Assert.InRange(Lines(await audit.StandardOutput.ReadToEndAsync()).Length, 0, 62);
        Assert.Equal(11, await ExitCodeAsync(audit));
        Assert.Contains("Repeat the command.", await audit.StandardError.ReadToEndAsync(), StringComparison.Ordinal);
    });
}
