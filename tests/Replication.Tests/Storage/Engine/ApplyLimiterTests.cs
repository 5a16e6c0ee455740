using Replication.Groups.Applying;
using Replication.Hosting;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Engine.Spilling.Shell;
using Replication.Tests.Storage.Engine.Model;

namespace Replication.Tests.Storage.Engine;

public sealed class ApplyLimiterTests
{
    private const int SpillBytes = 128 << 10;

    [Fact]
    public void Many_groups_without_checkpoints_stay_within_the_budget_of_their_node()
    {
        ApplyBudget budget = new(SpillBytes, maxMemtableBytes: 200_000);
        ModelledEngine[] groups = [.. Enumerable.Range(0, 40).Select(_ => Open(budget))];
        foreach (ModelledEngine group in groups)
        {
            Begin(group, bytes: 50_000);
            End(group);
        }

        Assert.InRange(groups.Sum(group => group.Engine.UnwrittenBytes), 100_000, 200_000);
        Assert.All(groups, group => group.CheckAll());
        Array.ForEach(groups, group => group.Dispose());
    }

    [Fact]
    public void A_huge_entry_holds_up_only_other_huge_entries()
    {
        ApplyGate gate = new(hugeEntries: 1);
        ApplyBudget budget = new(SpillBytes) { Gate = gate };
        using ModelledEngine first = Open(budget);
        using ModelledEngine second = Open(budget);

        Begin(first, SpillBytes);
        Begin(second, SpillBytes / 2);
        End(second);
        Assert.False(gate.TryEnter(EntrySize.Huge));
        End(first);
        Assert.True(gate.TryEnter(EntrySize.Huge));
    }

    [Fact]
    public void The_executor_never_spills_and_ends_its_batch_instead()
    {
        using ModelledEngine group = Open(new ApplyBudget(SpillBytes, maxMemtableBytes: SpillBytes));
        ApplyLimiter limiter = group.Engine.Limiter;
        Assert.Equal((false, false), (limiter.ShouldPublish, limiter.MustSpillAfter(1)));

        group.BeginEntry();
        group.Write("a", new byte[SpillBytes]);
        group.Write("b", new byte[SpillBytes]);
        limiter.EndEntry();

        Assert.Equal((0, true, true), (limiter.Spills, limiter.ShouldPublish, limiter.MustSpillAfter(1)));
    }

    [Fact]
    public void Running_out_of_memory_is_not_blamed_on_the_state_machine()
    {
        string message = ApplyErrors.Of("orders", default, new InsufficientMemoryException()).Message;

        Assert.Contains("ran out of memory", message, StringComparison.Ordinal);
        Assert.DoesNotContain("state machine", message, StringComparison.Ordinal);
    }

    private static ModelledEngine Open(ApplyBudget budget)
    {
        ModelledEngine group = new(new InMemoryFileSystem(), new(), budget: budget);
        group.Engine.Limiter.HasExecutor = true;
        return group;
    }

    private static void Begin(ModelledEngine group, int bytes)
    {
        group.Engine.Limiter.EnterWorker();
        group.BeginEntry();
        group.Write("key", new byte[bytes]);
    }

    private static void End(ModelledEngine group)
    {
        group.Engine.Limiter.EndEntry();
        group.Engine.Limiter.ExitWorker();
    }
}
