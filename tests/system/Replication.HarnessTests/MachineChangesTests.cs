using Harness.Drivers;

namespace Replication.HarnessTests;

/// <summary>What a run makes on the machine is taken away, and what stays is said.</summary>
[Collection("Clusters")]
public sealed class MachineChangesTests
{
    [Fact]
    public void What_came_last_goes_first_and_what_stays_is_printed()
    {
        using TemporaryDirectory directory = new("replication-changes");
        string outer = Path.Combine(directory.Path, "outer");
        string inner = Path.Combine(outer, "inner");
        string lost = Path.Combine(directory.Path, "lost");
        MachineChanges changes = new();
        changes.Make($"mkdir {outer}", $"rmdir {outer}");
        changes.Make($"mkdir {lost}", $"rmdir {lost}");
        changes.Make($"mkdir {inner}", $"rmdir {inner}");
        Directory.Delete(lost);

        string said = Said(changes.Undo);

        Assert.False(Directory.Exists(outer));
        Assert.Contains($"rmdir {lost}", said, StringComparison.Ordinal);
        Assert.DoesNotContain(outer, said, StringComparison.Ordinal);
    }

    [Fact]
    public void What_could_not_be_made_is_not_taken_away()
    {
        MachineChanges changes = new();
        Assert.Throws<InvalidOperationException>(() => changes.Make("mkdir /proc/none", "rmdir /proc/none"));
        Assert.Empty(Said(changes.Undo));
    }

    [Fact]
    public async Task A_namespace_that_can_not_be_removed_is_named()
    {
        NamespacePlacement placement = new(1);
        await placement.SetUpAsync();
        string space = placement.WrapperOf(1)[^1];
        SystemCommand.Run($"ip netns del {space}");
        Assert.Contains(space, Said(() => placement.DisposeAsync().AsTask().GetAwaiter().GetResult()),
            StringComparison.Ordinal);
    }

    private static string Said(Action action)
    {
        TextWriter before = Console.Error;
        using StringWriter said = new();
        Console.SetError(said);
        try
        {
            action();
        }
        finally
        {
            Console.SetError(before);
        }

        return said.ToString();
    }
}
