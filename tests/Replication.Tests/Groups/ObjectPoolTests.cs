using System.Collections.Concurrent;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>Objects that some threads rent and others return.</summary>
[Trait("Size", "Large")]
public sealed class ObjectPoolTests
{
    private const int Rounds = 100_000;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task What_one_thread_returns_another_rents_and_nobody_else_has_it()
    {
        using BlockingCollection<Item> rented = new(boundedCapacity: 100);
        Task renting = OnThreadOfItsOwn(() =>
        {
            for (int i = 0; i < Rounds; i++)
            {
                Item item = ObjectPool<Item>.Rent();
                Assert.Equal(1, Interlocked.Increment(ref item.Users));
                rented.Add(item);
            }

            rented.CompleteAdding();
        });
        HashSet<Item> seen = [];
        await OnThreadOfItsOwn(() =>
        {
            foreach (Item item in rented.GetConsumingEnumerable())
            {
                seen.Add(item);
                Assert.Equal(0, Interlocked.Decrement(ref item.Users));
                ObjectPool<Item>.Return(item);
            }
        }).WaitAsync(Patience);
        await renting.WaitAsync(Patience);
        Assert.InRange(seen.Count, 1, Rounds / 10);
    }

    [Fact]
    public void What_was_returned_last_is_rented_first()
    {
        Hot[] items = [.. Enumerable.Range(0, 10).Select(_ => ObjectPool<Hot>.Rent())];
        Array.ForEach(items, ObjectPool<Hot>.Return);
        Assert.Equal(items.Reverse(), items.Select(_ => ObjectPool<Hot>.Rent()));
    }

    private static Task OnThreadOfItsOwn(Action action) =>
        Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private sealed class Hot;

    private sealed class Item
    {
        public int Users;
    }
}
