using System.Text.Json.Nodes;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Faster;
using Replication.Hosting;

namespace Replication.ProcessTests.Commands;

public sealed class DoctorCommandTests : ToolTestBase
{
    [Fact]
    public async Task Only_an_operator_confirms_the_clock_of_a_node_that_was_off_for_two_months()
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = PathOf("nodes"),
            Nodes = 1,
            Assembly = Assembly,
            Scheme = "https",
            OptionsOf = node => [.. Identity($"node{node}"), "--require-client-certificate", "false"],
        });
        await using (ReplicaHost past = await ReplicaHost.StartAsync(new()
        {
            Options = new() { ClusterId = nodes.ClusterId, NodeId = new(1), WriteTimeout = Wait.Patience },
            Directory = DataDirectory.Open(new PhysicalFileSystem(nodes.DataDirectory(1)), nodes.ClusterId, new(1)),
            Records = new FasterRecordLogFactory(),
            Transport = new InMemoryNetwork().CreateTransport(new(1)),
            TimeProvider = new TwoMonthsAgo(),
            KeyValueStores = { "kv" },
        }))
        {
            await past.KeyValueStore("kv").PutAsync("k", "v");
        }

        await SucceedAsync("certs", "--output", PathOf("certs"), "--cluster-id", $"{nodes.ClusterId}");
        await nodes.StartAllAsync();
        Connection = ["--endpoints", nodes.Addresses[1].Authority];

        await FailAsync(9, "names an operator", ["confirm-clock", "--yes", .. Identity("client")]);
        Connection = [.. Connection, .. Identity("operator")];
        await FailAsync(2, "Add --yes", "confirm-clock");
        Assert.Equal("Node 1: clock confirmed.", (await SucceedAsync("confirm-clock", "--yes")).Trim());
        Assert.Equal("""{"node":1,"confirmed":false}""", (await SucceedAsync("confirm-clock", "--json")).Trim());
    }

    [Fact]
    public async Task A_node_that_requires_a_client_certificate_causes_a_hint_unless_one_was_given()
    {
        const string Hint = "If the nodes require a client certificate, add --certificate.";
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = PathOf("nodes"),
            Assembly = Assembly,
            Nodes = 1,
            Scheme = "https",
            OptionsOf = node => [.. Identity($"node{node}"), "--require-client-certificate", "true"],
        });
        await SucceedAsync("certs", "--output", PathOf("certs"), "--cluster-id", $"{nodes.ClusterId}");
        await nodes.StartAllAsync();
        Connection = ["--endpoints", nodes.Addresses[1].Authority];

        await FailAsync(9, Hint, "get", "a", "--authority", PathOf("certs/ca.pem"), "--timeout=1s");
        await SucceedAsync(["put", "a", "1", .. Identity("client")]);
        await nodes.KillAsync([1]);
        ProgramResult stopped = await RunAsync(["get", "a", "--timeout=100ms", .. Identity("client")]);
        Assert.Contains("Cannot reach", stopped.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Hint, stopped.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_exit_code_tells_a_healthy_cluster_from_an_incomplete_check_and_from_findings()
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = PathOf("nodes"),
            Assembly = Assembly,
            Scheme = "https",
            OptionsOf = node => [.. Identity($"node{node}"), "--require-client-certificate", "false"],
        });
        await SucceedAsync("certs", "--output", PathOf("certs"), "--cluster-id", $"{nodes.ClusterId}");
        await nodes.StartAllAsync();
        Connection = ["--endpoints", nodes.Addresses[1].Authority];
        await FailAsync(9, "If the nodes use TLS, add --authority.", "doctor");
        Connection = [.. Connection, .. Identity("operator")];
        using ReplicationClient writer = new(new()
        {
            Endpoints = { nodes.Addresses[1] },
            CertificateFiles = new() { AuthorityPath = PathOf("certs/ca.pem") },
            ConnectTimeout = Wait.Patience,
        });
        await Wait.UntilAsync(
            "a write commits", async () => (await writer.KeyValueStore("kv").PutAsync("k", "v")).Revision > 0);

        Assert.Equal(
            "Checked 3 nodes and 1 group: no findings. The compared replicas of 1 group agree on 1 key.",
            (await DoctorAsync(0)).Trim());

        Connection = [.. Connection[..2], .. Identity("client")];
        Assert.Matches(
            "^not checked on nodes 1, 2, 3 in kv: .* names an operator .*\n.*but some checks could not be made",
            await DoctorAsync(17, "names an operator"));

        await nodes.KillAsync([3]);
        JsonNode report = JsonNode.Parse(await DoctorAsync(16, "Working voters: 2 of 3", "--json", "--skip-data"))!;
        Assert.Equal((3, 1, true), ((int)report["nodes"]!, (int)report["groups"]!, (bool)report["complete"]!));
        JsonNode finding = report["findings"]![0]!;
        Assert.Equal(
            ("unreachable-node", "critical", "[3]"),
            ((string?)finding["kind"], (string?)finding["severity"], finding["nodes"]!.ToJsonString()));
        Assert.StartsWith("Start the node", (string?)finding["remedy"], StringComparison.Ordinal);
        Assert.True((bool)report["skipped"]![0]!["expected"]!);
    }

    [Fact]
    public Task One_node_has_a_finding_and_mistakes_are_explained() => WithDevAsync(["--nodes", "1"], async () =>
    {
        Assert.Matches(
            "(?m)^warning: no-fault-tolerance in kv\n  Evidence: Writes stop if node 1 fails.*\n  Remedy:   Add voters",
            await DoctorAsync(16, "no-fault-tolerance"));

        await FailAsync(2, "There is no store 'kw'. The groups are: kv.", "doctor", "--store", "kw");
        await FailAsync(2, "a duration from 1 s to 60 min", "doctor", "--sample", "0");
        await FailAsync(2, "--horizon", "doctor", "--horizon", "6");
        Connection = ["--endpoints", $"127.0.0.1:{FreePorts.Take(1)[0]}"];
        await FailAsync(9, $"Cannot reach http://{Connection[1]}", "doctor");
    });

    [Fact]
    public async Task Self_healing_replaces_a_killed_voter_with_the_learner_and_the_findings_end()
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = PathOf("nodes"),
            Assembly = Assembly,
            Options = ["--self-healing", "on", "--replace-voter-after", "5s"],
        });
        await nodes.StartAllAsync();
        int spare = await nodes.StartNewAsync();
        using ClusterClient client = new(nodes);
        Connection = ["--endpoints", $"{nodes.Addresses[1].Authority},{nodes.Addresses[2].Authority}"];
        await SucceedAsync("members", "--learner", $"{spare}={nodes.Addresses[spare].Authority}");
        await PutAsync();

        await nodes.KillAsync([3]);

        await Wait.UntilAsync("the learner has replaced node 3", async () =>
            await client.MembersAsync(1) is { IsJoint: false, Learners.Count: 0 } view
            && view.Voters.Order().SequenceEqual([1, 2, spare]));
        Assert.StartsWith("Checked 3 nodes and 1 group: no findings.", await DoctorAsync(0), StringComparison.Ordinal);

        // Nothing commits without the new voter now.
        await nodes.KillAsync([2]);
        await PutAsync();
    }

    private string[] Identity(string name) =>
    [
        "--authority", PathOf("certs/ca.pem"), "--certificate", PathOf($"certs/{name}.pem"),
        "--certificate-key", PathOf($"certs/{name}.key"),
    ];

    private Task PutAsync() =>
        Wait.UntilAsync("a write commits", async () => (await RunAsync("put", "k", "v")).ExitCode == 0);

    // A busy machine can really cause lag and slow flushes for a while.
    private async Task<string> DoctorAsync(int code, string text = "", params string[] options)
    {
        using CancellationTokenSource limit = new(2 * Wait.Patience);
        while (true)
        {
            ProgramResult result = await RunAsync(["doctor", "--sample", "1s", "--timeout", "40s", .. options]);
            if (result.ExitCode == code && result.Output.Contains(text, StringComparison.Ordinal))
            {
                return result.Output.ReplaceLineEndings("\n");
            }

            Assert.True(result.ExitCode is 16 or 17 && !limit.IsCancellationRequested, $"{result}");
        }
    }

    private sealed class TwoMonthsAgo : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(-60);
    }
}
