namespace Replication.Federation.Databases;

/// <summary>Limits concurrent queries. Scans get half of the slots, so gets do not wait for them. Thread-safe.
/// </summary>
/// <remarks>Hold a slot until the database has finished, even if the caller has given up.</remarks>
internal sealed class ReadSlots
{
    // Every read acquires these in the same order. A scan takes no slot from gets while it waits for other scans.
    private readonly SemaphoreSlim[] _forGets, _scansOnly, _forScans;

    /// <summary>Creates slots that also count against those of a parent.</summary>
    public ReadSlots(int count, ReadSlots? parent = null)
    {
        _forGets = [new(count), .. parent?._forGets ?? []];
        _scansOnly = [new(Math.Max(count / 2, 1)), .. parent?._scansOnly ?? []];
        _forScans = [.. _scansOnly, .. _forGets];
    }

    public async ValueTask EnterAsync(bool isScan, CancellationToken token)
    {
        SemaphoreSlim[] limits = isScan ? _forScans : _forGets;
        int held = 0;
        try
        {
            for (; held < limits.Length; held++)
            {
                await limits[held].WaitAsync(token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            Release(limits.AsSpan(0, held));
            throw;
        }
    }

    public void Exit(bool isScan) => Release(isScan ? _forScans : _forGets);

    private static void Release(ReadOnlySpan<SemaphoreSlim> limits)
    {
        foreach (SemaphoreSlim limit in limits)
        {
            limit.Release();
        }
    }
}
