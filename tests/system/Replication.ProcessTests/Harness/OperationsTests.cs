using System.Text.Json;
using Harness.Operations;
using Harness.Operations.Clients;
using Harness.Operations.Steps;
using Harness.Runs;
using KvProcesses.Processes;

namespace Replication.ProcessTests.Harness;

/// <summary>The checks of the workload <c>operations</c> can fail, and its sequences and scripts repeat.</summary>
public sealed class OperationsTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.UtcNow.AddMinutes(-1);
    private static readonly DateTimeOffset Later = DateTimeOffset.MaxValue;

    [Fact]
    public void A_seed_gives_one_sequence_and_the_seeds_give_every_step()
    {
        IReadOnlyList<string>[] drawn = [.. Enumerable.Range(0, 40).Select(n => StepTable.Draw((ulong)n, 10, true))];

        Assert.Equal(drawn[7], StepTable.Draw(7, 10, isRoot: true));
        Assert.Equal(StepTable.Names.Order(), drawn.SelectMany(steps => steps).Distinct().Order());
        Assert.All(drawn.Index(), each => Assert.Null(StepTable.ProblemOf(each.Item, (ulong)each.Index)));
        Assert.DoesNotContain(StepTable.FillDisk, StepTable.Draw(7, 100, isRoot: false));
    }

    [Fact]
    public void The_printed_command_gives_the_same_run()
    {
        TestOptions drawn = Parse("--steps 12 --seed 5");
        TestOptions repeated = TestOptions.Parse(drawn.Command.Split(" test ")[1].Split(' '));

        Assert.Equal(12, drawn.Nemeses.Count);
        Assert.Equal(drawn.Nemeses, repeated.Nemeses);
        Assert.Equal(5UL, repeated.Seed);
    }

    [Theory]
    [InlineData("--nodes 5", "Omit --nodes")]
    [InlineData("--nemesis deploy --steps 3", "Omit --steps")]
    [InlineData("--nemesis deploy,upgrade", "only as its first step")]
    [InlineData("--nemesis rotate-certificates --seed 3", "even seed")]
    [InlineData("--nemesis kill", "kill")]
    public void Options_that_cannot_apply_are_refused(string options, string reason) =>
        Assert.Contains(reason, Assert.Throws<FormatException>(() => Parse(options)).Message, StringComparison.Ordinal);

    [Fact]
    public void A_missing_write_is_excused_only_by_a_report_of_its_group_and_time()
    {
        Ledger ledger = new("orders#1/3");
        ledger.Add("a", Start, WriteOutcome.Committed);
        ledger.Add("unknown", Start, WriteOutcome.Indeterminate);
        Losses losses = new();
        losses.AddListed("kv", "a");
        losses.AddListed("orders", "b");
        losses.AddRecovery(Recovery("orders#0/3", Start));
        losses.AddRecovery(Recovery("orders#1/3", Start.AddHours(1)));
        losses.AddRecovery(Recovery("orders#1/3", DateTimeOffset.UnixEpoch));

        Assert.Null(ledger.Check(Set("a"), Later, losses));
        Assert.Null(ledger.Check(Set(), Start, losses));
        Assert.Contains("lacks 1 acknowledged", ledger.Check(Set(), Later, losses), StringComparison.Ordinal);

        losses.AddRecovery(Recovery("orders#1/3", Start));
        Assert.Null(ledger.Check(Set(), Later, losses));
        Assert.Equal((0, 1), (ledger.Acknowledged, ledger.Lost));
    }

    [Fact]
    public void A_rejected_write_must_be_absent()
    {
        Ledger ledger = new("kv");
        ledger.Add("a", Start, WriteOutcome.Rejected);

        Assert.Null(ledger.Check(Set(), Later, new()));
        Assert.Contains("was rejected", ledger.Check(Set("a"), Later, new()), StringComparison.Ordinal);
    }

    [Fact]
    public void A_step_excuses_only_its_own_impact()
    {
        Incidents incidents = new();
        incidents.Allow(Impact.Outage);
        incidents.Add(Impact.Locks, "a lost lock");
        incidents.Settle();

        incidents.Add(Impact.Locks, "a lost lock");
        Assert.Equal("availability", Assert.Throws<ViolationException>(incidents.Settle).Check);
        incidents.Allow(Impact.Loss);
        incidents.AddViolation("lock", "two holders");
        Assert.Equal("lock", Assert.Throws<ViolationException>(incidents.Settle).Check);
    }

    [Theory]
    [InlineData("a b c", 3, 3, true)]
    [InlineData("a a b", 3, 2, true)]
    [InlineData("a a b", 3, 3, false)]
    [InlineData("a b", 3, 2, false)]
    public void Replicas_need_their_count_and_every_region(string regions, int intended, int of, bool isValid) =>
        Assert.Equal(isValid, PlacementCheck.Replicas(regions.Split(' '), intended, of) is null);

    [Theory]
    [InlineData("Run 'replication link status'. Wait.", "")]
    [InlineData("See 'replication node list', then 'replication node add ADDRESS'.", "node add ADDRESS")]
    [InlineData("Run 'replication store update NAME'.", "store update kv|store update orders")]
    [InlineData("Run 'replication get $(reboot)'.", "get '$(reboot)'")]
    public void A_remedy_gives_its_first_command_that_changes_something(string remedy, string commands) => Assert.Equal(
        commands, string.Join('|', new Finding("", [], ["kv", "orders#0/3", "orders#1/3"], "", remedy).Commands()));

    [Fact]
    public async Task The_script_repeats_the_commands_that_changed_something()
    {
        using TemporaryDirectory first = new("replication-shell"), second = new("replication-shell");
        Dictionary<string, string> programs = new() { [Release.Current] = ToolProgram.Location };
        await using (Shell shell = new(first.Path, programs, CancellationToken.None))
        {
            await shell.RunAsync($"echo {Shell.Quote("it's $HOME")} | install_file note");
            await shell.QueryAsync("touch query");
            await shell.RunAsync("replication keys create master.key");
            await Assert.ThrowsAsync<ViolationException>(() => shell.RunAsync("replication keys create master.key"));
            await File.WriteAllTextAsync(Path.Combine(first.Path, "steps.sh"), shell.Script);
        }

        await using (Shell shell = new(second.Path, programs, CancellationToken.None))
        {
            await shell.QueryAsync($"bash {Shell.Quote(Path.Combine(first.Path, "steps.sh"))}");
        }

        Assert.Equal("it's $HOME\n", await File.ReadAllTextAsync(Path.Combine(second.Path, "note")));
        Assert.True(File.Exists(Path.Combine(second.Path, "master.key")));
        Assert.False(File.Exists(Path.Combine(second.Path, "query")));
    }

    private static TestOptions Parse(string options) =>
        TestOptions.Parse($"--workload operations {options}".Split(' '));

    private static HashSet<string> Set(params string[] names) => [.. names];

    private static JsonElement Recovery(string group, DateTimeOffset written) => JsonSerializer.SerializeToElement(
        new { groups = new[] { new { group, writtenUnixTimeMs = written.ToUnixTimeMilliseconds() } } });
}
