using Replication.Etcd.Protocol;
using Replication.Geo.State;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Importing;
using Replication.Kv.Leases;
using Replication.Kv.Machine;

namespace Replication.Etcd.Importing;

/// <summary>One run that copies an etcd cluster at one revision, compares the copy with a second read, and commits it.
/// It holds one page of keys and the ids of all leases.</summary>
internal sealed class EtcdImport(
    EtcdSource source, Func<ImportRequest, CancellationToken, ValueTask<ImportReply>> target)
{
    private const int StepBytes = 512 << 10;
    private const int LeasesPerStep = 256;

    private readonly Dictionary<long, long> _keysByLease = [];
    private ImportRequest _run;
    private long _quietThrough;
    private long _total;

    public bool IsDryRun { get; init; }

    /// <summary>Gets whether a lease that is longer than a store allows is shortened, instead of refused.</summary>
    public bool ShortensLeases { get; init; }

    public IProgress<(ImportStep Step, long Keys, long Total)>? Progress { get; init; }

    /// <summary>Gets whether the store may have begun this import, and so refuses etcd clients.</summary>
    public bool HasBegun { get; private set; }

    public async Task<EtcdImportResult> RunAsync(CancellationToken token)
    {
        ResponseHeader start = await source.ReadHeaderAsync(token).ConfigureAwait(false);
        _run = new(default, Random.Shared.NextInt64(1, long.MaxValue), (long)start.ClusterId, start.Revision);
        ImportReply check = await SendAsync(ImportStep.Check, token).ConfigureAwait(false);
        if (check.ImportedAt > 0)
        {
            await RequireUnchangedAsync(check.ImportedAt, token).ConfigureAwait(false);
            return new() { SourceRevision = check.ImportedAt, Revision = check.Revision, WasImported = true };
        }

        _quietThrough = start.Revision;
        _total = await source.CountAsync(start.Revision, token).ConfigureAwait(false);
        if (_total == 0)
        {
            throw new ReplicationException("That etcd cluster has no keys. Check its address.");
        }

        HasBegun = !IsDryRun;
        for (bool isClear = IsDryRun; !isClear;)
        {
            isClear = (await SendAsync(ImportStep.Begin, token).ConfigureAwait(false)).Revision > 0;
        }

        await SendKeysAsync(IsDryRun ? ImportStep.Check : ImportStep.Stage, token).ConfigureAwait(false);
        if (!IsDryRun)
        {
            await SendKeysAsync(ImportStep.Verify, token).ConfigureAwait(false);
        }

        // Leases come last, so that those which end during the copy stay ended.
        EtcdImportResult result = await SendLeasesAsync(token).ConfigureAwait(false);
        await RequireQuietAsync(await source.ReadHeaderAsync(token).ConfigureAwait(false), token).ConfigureAwait(false);
        ImportReply end = IsDryRun ? check : await SendAsync(ImportStep.Commit, token).ConfigureAwait(false);
        return result with { SourceRevision = start.Revision, Revision = end.Revision };
    }

    private static long CheckLease(long id) => id is >= 0 and < long.MaxValue ? id : throw new ReplicationException(
        $"etcd has a lease with the id {id}, and ids must be from 1 to 2^63 - 2. Revoke it, or let it expire.");

    private static IEnumerable<List<ShippedChange>> Split(IEnumerable<KeyValue> keys)
    {
        List<ShippedChange> part = [];
        int bytes = 0;
        foreach (ShippedChange key in keys.Select(Convert))
        {
            if (bytes > 0 && bytes + key.Bytes > StepBytes)
            {
                yield return part;
                (part, bytes) = ([], 0);
            }

            part.Add(key);
            bytes += key.Bytes;
        }

        if (bytes > 0)
        {
            yield return part;
        }
    }

    private static ShippedChange Convert(KeyValue key) =>
        key.Key.Length > KeyValueFormat.KeyBytesMax || key.Value.Length > KeyValueFormat.ValueBytesMax
            ? throw new ReplicationException(
                $"Key {ImportTarget.Quote(key.Key.Span)} has {key.Key.Length} bytes and its value {key.Value.Length}. "
                + "A store holds at most 64 KiB and 2 MiB. Shorten or delete it in etcd.")
            : new(key.ModRevision, default, key.Key.Memory, key.Value.Memory, IsDelete: false)
            {
                CreateRevision = key.CreateRevision,
                ChangeCount = key.Version,
                Lease = CheckLease(key.Lease),
            };

    private async Task SendKeysAsync(ImportStep step, CancellationToken token)
    {
        long count = 0;
        byte[] from = [];
        _keysByLease.Clear();
        await foreach (RangeResponse page in source.ReadPagesAsync(_run.SourceRevision, token).ConfigureAwait(false))
        {
            await RequireQuietAsync(page.Header, token).ConfigureAwait(false);
            foreach (List<ShippedChange> part in Split(page.Kvs))
            {
                await SendAsync(step, part, from, token).ConfigureAwait(false);
                part.ForEach(key => _keysByLease[key.Lease] = _keysByLease.GetValueOrDefault(key.Lease) + 1);
                from = [.. part[^1].Key.Span, 0];
                count += part.Count;
                Progress?.Report((step, count, _total));
            }
        }

        if (count != _total)
        {
            throw new ReplicationException($"etcd counted {_total} keys but listed {count}. Try another member.");
        }

        if (step == ImportStep.Verify)
        {
            await SendAsync(step, [], from, token).ConfigureAwait(false);
        }
    }

    private async Task<EtcdImportResult> SendLeasesAsync(CancellationToken token)
    {
        const long MaxSeconds = LeaseRow.MaxTtl / 1000;
        (long kept, long expiredKeys) = (0, 0);
        IEnumerable<long> listed = await source.ListLeasesAsync(token).ConfigureAwait(false);
        foreach (long[] ids in listed.Union(_keysByLease.Keys).Where(id => id != 0).Chunk(LeasesPerStep))
        {
            long[] ttls = await Task.WhenAll(ids.Select(id => source.ReadTtlAsync(id, token))).ConfigureAwait(false);
            List<ShippedChange> page = [];
            foreach ((long id, long seconds) in ids.Zip(ttls))
            {
                if (seconds > MaxSeconds && !ShortensLeases)
                {
                    throw new ReplicationException(
                        $"etcd's lease {id} lasts {seconds} s, and a store allows 365 days, so its keys would expire "
                        + "early. Revoke it, or accept that with --shorten-leases.");
                }

                if (seconds > 0)
                {
                    page.Add(new() { Lease = CheckLease(id), LeaseTerm = Math.Min(seconds, MaxSeconds) * 1000 });
                }
                else
                {
                    expiredKeys += _keysByLease.GetValueOrDefault(id);
                }
            }

            kept += page.Count;
            if (page.Count > 0 && !IsDryRun)
            {
                await SendAsync(ImportStep.Stage, page, from: [], token).ConfigureAwait(false);
                await SendAsync(ImportStep.Verify, page, from: [], token).ConfigureAwait(false);
            }
        }

        return new() { Keys = _total - expiredKeys, ExpiredKeys = expiredKeys, Leases = kept };
    }

    // A dry run is for a cluster that is still in use.
    private async Task RequireQuietAsync(ResponseHeader now, CancellationToken token)
    {
        if ((long)now.ClusterId != _run.SourceId)
        {
            throw new ReplicationException("The address leads to more than one etcd cluster. Give that of one member.");
        }

        if (!IsDryRun && now.Revision > _quietThrough)
        {
            KeyValue? write = await source.FindWriteAsync(_quietThrough, now.Revision, token).ConfigureAwait(false);
            _quietThrough = write is null ? now.Revision : throw new ReplicationException(
                $"etcd is still being written: {ImportTarget.Quote(write.Key.Span)} changed at revision "
                + $"{write.ModRevision}, and the copy is of revision {_run.SourceRevision}. Stop all its clients.");
        }
    }

    private async Task RequireUnchangedAsync(long importedAt, CancellationToken token)
    {
        if (_run.SourceRevision > importedAt
            && await source.FindWriteAsync(importedAt, _run.SourceRevision, token).ConfigureAwait(false) is { } write)
        {
            throw new ReplicationException(
                $"This cluster was imported at revision {importedAt}, but {ImportTarget.Quote(write.Key.Span)} changed "
                + $"in etcd at revision {write.ModRevision}. Stop all its clients. The store still holds keys, and "
                + $"any leases of that import. {ImportTarget.HowToEmpty}");
        }
    }

    private Task<ImportReply> SendAsync(ImportStep step, CancellationToken token) => SendAsync(step, [], [], token);

    private async Task<ImportReply> SendAsync(
        ImportStep step, List<ShippedChange> page, byte[] from, CancellationToken token)
    {
        ImportRequest request = _run with { Step = step, Page = ShippedChange.Encode(page), From = from };
        ImportReply reply = await target(request, token).ConfigureAwait(false);
        return reply.Refusal is null ? reply : throw new ReplicationException(reply.Refusal);
    }
}

/// <summary>What a run has imported, or a dry run would.</summary>
internal sealed record EtcdImportResult
{
    public long Keys { get; init; }

    /// <summary>Gets the keys that were left out because their lease ended during the run.</summary>
    public long ExpiredKeys { get; init; }

    public long Leases { get; init; }

    public long SourceRevision { get; init; }

    public long Revision { get; init; }

    /// <summary>Gets whether an earlier run had finished, so that this one changed nothing.</summary>
    public bool WasImported { get; init; }
}
