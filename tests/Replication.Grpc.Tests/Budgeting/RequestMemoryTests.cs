using Replication.Groups.Resources;

namespace Replication.Grpc.Tests.Budgeting;

public sealed class RequestMemoryTests
{
    private const int MiB = 1 << 20;

    // Large responses get 20 MiB of it.
    private readonly RequestMemory _memory = new(64 * MiB);

    [Fact]
    public async Task A_large_reservation_is_overtaken_only_by_small_ones()
    {
        MemoryReservation first = _memory.TryReserve(10 * MiB)!;
        Task<MemoryReservation> large = _memory.ReserveAsync(50 * MiB, default).AsTask();

        Assert.Null(_memory.TryReserve(MiB));
        Assert.False(first.TryResize(11 * MiB));
        _memory.TryReserve(RequestMemory.SmallBytes)!.Dispose();
        Assert.Equal((1, 10 * MiB), (_memory.Waiting, _memory.UsedBytes));

        first.Dispose();
        (await large).Dispose();
        Assert.Equal(0, _memory.UsedBytes);
    }

    [Fact]
    public async Task A_canceled_wait_lets_the_next_one_in()
    {
        using MemoryReservation first = _memory.TryReserve(10 * MiB)!;
        using CancellationTokenSource deadline = new();
        Task large = _memory.ReserveAsync(15 * MiB, deadline.Token).AsTask();
        Task next = _memory.ReserveAsync(MiB, default).AsTask();

        await deadline.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => large);
        await next.WaitAsync(Wait.Patience);
        Assert.Equal(11 * MiB, _memory.UsedBytes);
    }

    [Fact]
    public async Task A_full_queue_invites_a_retry_and_an_impossible_size_does_not()
    {
        RequestMemory memory = new(MiB);
        Task[] all = [.. Enumerable.Range(0, 258).Select(_ => memory.ReserveAsync(MiB, default).AsTask())];

        Assert.True((await Assert.ThrowsAsync<RequestMemoryException>(() => all[^1])).CanRetry);
        Task impossible = memory.ReserveAsync(MiB + 1, default).AsTask();
        Assert.False((await Assert.ThrowsAsync<RequestMemoryException>(() => impossible)).CanRetry);
        Assert.Equal((256, 2), (memory.Waiting, memory.Refusals));
    }

    [Fact]
    public async Task Reservations_that_all_grow_do_not_deadlock_or_leak()
    {
        await Task.WhenAll(Enumerable.Range(0, 20).Select(seed => Task.Run(async () =>
        {
            Random random = new(seed);
            using MemoryReservation own = new(_memory);
            for (int i = 0; i < 200; i++)
            {
                await own.ResizeAsync(1L << random.Next(10, 25), default);
                Assert.InRange(_memory.UsedBytes, 0, 23 * MiB);
                await Task.Yield();
            }
        }))).WaitAsync(Wait.Patience);

        Assert.Equal(0, _memory.UsedBytes);
    }

    [Fact]
    public void The_lanes_add_up_to_the_limit() => Assert.Equal(
        _memory.LimitBytes,
        Enum.GetValues<MemoryUse>().Sum(use =>
            _memory.LaneOf(use, RequestMemory.SmallBytes)!.LimitBytes + _memory.LaneOf(use, MiB)!.LimitBytes));
}
