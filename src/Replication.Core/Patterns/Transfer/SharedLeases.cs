namespace Replication.Patterns.Transfer;

/// <summary>Gives the keys that shared a lease in their source one new lease. Any other key gets a time to live of its
/// own. Thread-safe, once all keys are added.</summary>
internal sealed class SharedLeases(IKeyValueStore store)
{
    private readonly Lock _gate = new();
    private readonly HashSet<Expiry> _seen = [];
    private readonly Dictionary<Expiry, Task<long>?> _shared = [];

    public void Add(Expiry expiry)
    {
        if (expiry.Lease != 0 && !_seen.Add(expiry))
        {
            _shared[expiry] = null;
        }
    }

    /// <summary>Gets the lease of each record, or 0. A lease is granted when its first key is about to be written.
    /// </summary>
    public async Task<long[]> GrantAsync(List<StagedRecord> records, CancellationToken stop)
    {
        long[] leases = new long[records.Count];
        for (int i = 0; i < leases.Length; i++)
        {
            if (records[i].Expiry.Lease != 0 && Find(records[i].Expiry, stop) is { } grant)
            {
                leases[i] = await grant.ConfigureAwait(false);
            }
        }

        return leases;
    }

    /// <summary>Gives up a lease that has ended before all its keys were written.</summary>
    public void Forget(Expiry expiry)
    {
        lock (_gate)
        {
            _shared.Remove(expiry);
        }
    }

    private Task<long>? Find(Expiry expiry, CancellationToken stop)
    {
        lock (_gate)
        {
            return _shared.TryGetValue(expiry, out Task<long>? grant)
                ? _shared[expiry] = grant ?? Import.RetryAsync(GrantOnceAsync, stop)
                : null;
        }

        async Task<long> GrantOnceAsync() =>
            (await store.GrantLeaseAsync(expiry.Ttl!.Value, stop).ConfigureAwait(false)).Id;
    }
}
