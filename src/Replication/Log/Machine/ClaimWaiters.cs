namespace Replication.Log.Machine;

/// <summary>The instances whose claims were recently declined. The applier writes, and any thread reads.</summary>
/// <remarks>This only helps instances to share partitions, and no command's result depends on it. It is not stored,
/// because a waiting instance repeats its claim four times per timeout.</remarks>
internal sealed class ClaimWaiters
{
    private const int MaxWaiters = 1024;

    private volatile Waiter[] _waiters = [];

    public void OnClaim(LogControl claim, bool isDeclined, long now)
    {
        IEnumerable<Waiter> others = _waiters
            .Where(each => each.Until > now && (each.Consumer, each.Instance) != (claim.Name, claim.Instance));
        Waiter waiter = new(claim.Name, claim.Instance, now + (claim.TimeoutMilliseconds / 2));
        _waiters = [.. isDeclined ? others.Append(waiter).TakeLast(MaxWaiters) : others];
    }

    public string[] Of(string consumer, long now) =>
        [.. _waiters.Where(each => each.Consumer == consumer && each.Until > now).Select(each => each.Instance)];

    private sealed record Waiter(string Consumer, string Instance, long Until);
}
