using Replication.Kv.History;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Leases;

/// <summary>The time that a lease has left, as a switchover or an incremental backup carries it.</summary>
/// <param name="Id">The lease.</param>
/// <param name="Term">See <see cref="LeaseRow.Term"/>.</param>
/// <param name="Remaining">An upper bound of the time left, in milliseconds.</param>
/// <param name="IsUnrenewed">See <see cref="LeaseRow.IsUnrenewed"/>.</param>
internal readonly record struct LeaseBalance(long Id, long Term, long Remaining, bool IsUnrenewed)
{
    /// <summary>An upper bound of the size of its numbers in MessagePack.</summary>
    public const int MaxBytes = 28;

    private const int Fields = 4;

    /// <summary>Lists the leases with a time to live, in id order. A node's timers make the bounds tighter.</summary>
    public static IEnumerable<LeaseBalance> ReadAll(EngineSnapshot state, long from = 0, LeaseTimers? timers = null)
    {
        long clock = ((StoreHead)state.Metadata!).LeaseClock;
        return state.Rows(SystemTable.Leases, from).Select(LeaseRow.Of).Where(lease => lease.Deadline is null)
            .Select(lease => new LeaseBalance(
                lease.Id, lease.Term, Math.Clamp(lease.ExpiresAt - clock, 0, timers?.AtMost(lease) ?? lease.Ttl),
                lease.IsUnrenewed));
    }

    public static long[] ToNumbers(IEnumerable<LeaseBalance> balances) =>
        [.. balances.SelectMany(each => new[] { each.Id, each.Term, each.Remaining, each.IsUnrenewed ? 1 : 0 })];

    /// <summary>Reverses <see cref="ToNumbers"/>; null if the numbers are malformed.</summary>
    public static LeaseBalance[]? FromNumbers(long[] numbers)
    {
        List<LeaseBalance> balances = [];
        foreach (long[] fields in numbers.Chunk(Fields))
        {
            if (fields is not [> 0 and < long.MaxValue, >= -LeaseRow.MaxTtl and <= LeaseRow.MaxTtl, >= 0, 0 or 1]
                || fields[2] > Math.Abs(fields[1]))
            {
                return null;
            }

            balances.Add(new(fields[0], fields[1], fields[2], fields[3] == 1));
        }

        return [.. balances];
    }
}
