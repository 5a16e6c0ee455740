using Replication.Backup.Format;
using Replication.Kv.Shell;
using Replication.Log.Links;
using Replication.Primitives;

namespace Replication.Backup.Restoring;

/// <summary>Decides which records a restore keeps of each log: those up to the wanted time, and of an outbox's events
/// exactly those whose writes it restores. It reads only the backups, so all members of a plan decide alike.</summary>
/// <remarks>A relay deletes a row only after its batch is in the log, so at a revision later than all of the batch's.
/// A restored store therefore still has the rows of a batch that ends after its revision, as far as their writes
/// survive, and that batch can be left out whole. Every other batch must stay, wherever it lies.</remarks>
internal sealed class LogAlignment
{
    private const int SampledBatches = 1000;

    // How far the clocks of a store and a log may differ.
    private static readonly long Skew = HybridTimestamp.FromUnixMilliseconds(60_000).Value;
    private static readonly long LongReplay = HybridTimestamp.FromUnixMilliseconds(3_600_000).Value;

    private readonly BackupLocation _location;
    private readonly RestoreChoice _choice;
    private readonly RestoreOptions _options;
    private readonly Dictionary<string, RestorePlan> _stores;
    private readonly Dictionary<string, StorePoint> _points = [];
    private readonly List<string> _warnings = [];

    private LogAlignment(BackupLocation location, RestoreChoice choice, RestoreOptions options)
    {
        (_location, _choice, _options) = (location, choice, options);
        _stores = choice.Plans.Where(plan => plan.Last.HistoryId != 0).ToDictionary(plan => plan.Last.Name);
    }

    /// <exception cref="BackupException">Restored writes may lack their events, and that was not allowed.</exception>
    public static async Task<(RestorePlan[] Plans, List<string> Warnings)> RunAsync(
        BackupLocation location, RestoreChoice choice, RestoreOptions options)
    {
        LogAlignment alignment = new(location, choice, options);
        List<RestorePlan> plans = [];
        foreach (RestorePlan plan in choice.Plans)
        {
            plans.Add(plan.Last.Log is null ? plan : await alignment.AlignAsync(plan).ConfigureAwait(false));
        }

        if (GroupLayout.FindGap(plans.Select(plan => plan.Last)) is { } gap)
        {
            throw new BackupException(
                BackupError.Invalid, $"A restore to that time {gap}. Select a backup by its number, without a time.");
        }

        await alignment.NameLogsLeftOutAsync().ConfigureAwait(false);
        return ([.. plans], [.. alignment._warnings.Distinct()]);
    }

    private static HashSet<string> SourcesOf(IEnumerable<CopiedBatch> batches) =>
        [.. batches.Take(SampledBatches).Select(batch => batch.Origin?.Store).OfType<string>()];

    private static DataFile FileOf(RestorePlan plan) => plan.Copies.Last().Files[0];

    private async Task<RestorePlan> AlignAsync(RestorePlan plan)
    {
        RestorePlan? later = await FindLaterAsync(plan.Last).ConfigureAwait(false);
        Manifest backup = await _location.ReadManifestAsync(BackupOf(plan)).ConfigureAwait(false);
        return await BlockingStream.RunAsync(() => Align(plan, later, backup)).ConfigureAwait(false);
    }

    // Finds the first copy after the wanted time, if possible in the history of the last copy before it.
    private async Task<RestorePlan?> FindLaterAsync(GroupState log)
    {
        if (_options.Timestamp is not { Value: long time })
        {
            return null;
        }

        List<(int Number, GroupState State)> copies = await _location.ReadPastAsync(_choice.Backup)
            .Where(backup => backup.Find(log.Name)?.State.Log is not null)
            .Select(backup => (backup.Number, backup.Find(log.Name)!.State))
            .TakeWhile(copy => copy.State.Timestamp > time).ToListAsync().ConfigureAwait(false);
        if (copies is [])
        {
            return null;
        }

        long history = copies.Exists(copy => copy.State.Log!.HistoryId == log.Log!.HistoryId)
            ? log.Log!.HistoryId
            : copies[0].State.Log!.HistoryId;
        int number = copies.FindLast(copy => copy.State.Log!.HistoryId == history).Number;
        if (_options.Backup is null)
        {
            await DowngradeCheck.RunAsync(_location, number).ConfigureAwait(false);
        }

        List<Manifest> chain = await _location.ReadChainAsync(number).ConfigureAwait(false);
        return RestorePlan.Of(log.Name, chain, isInCatalog: log.IsInCatalog);
    }

    private RestorePlan Align(RestorePlan plan, RestorePlan? later, Manifest backup)
    {
        HybridTimestamp? time = _options.Timestamp;
        LogExtent own = plan.Last.Log!;
        if (later?.Last.Log is { } next && !RestorePlan.IsAfterTarget(plan.Last, _options)
            && next.HistoryId == own.HistoryId && next.First <= own.Last + 1 && next.Last >= own.Last)
        {
            return Cut(later with { Earlier = plan }, out _);
        }

        if (RestorePlan.IsAfterTarget(plan.Last, _options)
            || (later is not null && BatchesOf(later).Take(1).Any(batch => batch.Timestamp <= time)))
        {
            return Cut(later ?? plan, out _);
        }

        plan = Cut(plan, out HashSet<string> sources);
        bool reachesTime = later is null && backup.TakenAt.ToUnixTimeMilliseconds() >= time?.UnixMilliseconds;
        sources.UnionWith(later is null ? [] : SourcesOf(BatchesOf(later)));
        string end = $"'{plan.Last.Name}' ends at {plan.Last.Position.Timestamp.ToUtcText()}, because no backup has "
            + $"the records that follow{(time is null ? "" : $" up to {time.Value.ToUtcText()}")}.";
        if (!reachesTime && sources.Order(StringComparer.Ordinal).FirstOrDefault(IsLater) is { } store)
        {
            string problem = $"{end} Restored writes of '{PartitionName.StoreOf(store)}' may then lack their events.";
            _warnings.Add(_options.AllowMissingEvents ? problem : throw new BackupException(
                BackupError.Invalid,
                $"{problem} To restore a consistent state, select backup {backup.Number} by its number, without a "
                + "time. To accept the loss, add --allow-missing-events (RestoreOptions.AllowMissingEvents)."));
        }
        else if (!reachesTime && time is not null)
        {
            _warnings.Add(end);
        }

        // A backup copies its stores before its logs, but release 0.5 did not know the kinds of per-node groups.
        _warnings.AddRange(
            from name in sources.Order(StringComparer.Ordinal)
            where _stores.ContainsKey(name) && BackupOf(_stores[name]) == backup.Number
                && string.CompareOrdinal(FileOf(_stores[name]).Name, FileOf(plan).Name) > 0
            select $"'{plan.Last.Store}' was copied before '{PartitionName.StoreOf(name)}', so the writes in between "
                + "may lack their events.");
        return plan;

        bool IsLater(string name) => _stores.TryGetValue(name, out RestorePlan? each) && BackupOf(each) > backup.Number;
    }

    private RestorePlan Cut(RestorePlan plan, out HashSet<string> sources)
    {
        LogHead head = LogCopies.ReadHead(_location, plan.Copies.Last());
        bool hasEvents = head.HeadersThrough >= plan.FirstRecord;
        if (!RestorePlan.IsAfterTarget(plan.Last, _options) && !(hasEvents && _stores.Count > 0))
        {
            sources = hasEvents ? SourcesOf(BatchesOf(plan)) : [];
            NameStoresLeftOut(plan.Last, sources);
            return plan;
        }

        LogCut cut = new(plan.FirstRecord);
        (long dropped, long moved) = (0, 0);
        sources = [];
        long? time = _options.Timestamp?.Value;
        foreach (CopiedBatch batch in BatchesOf(plan).TakeWhile(batch => !(batch.Timestamp.Value - Skew > time)))
        {
            bool isLate = batch.Timestamp.Value > time;
            StorePoint? point = batch.Origin is { } origin ? PointOf(origin.Store) : null;

            // Much older events with higher revisions are from a store of the same name, or from an abandoned history.
            bool isGone = batch.Origin?.Revision > point?.Revision
                && batch.Timestamp.Value + Skew >= point!.Value.Timestamp.Value;
            if (point is null ? !isLate : !isGone)
            {
                cut.Keep(batch);
                moved += batch.Origin is null && cut.Through < batch.From ? batch.Before - batch.From : 0;
            }
            else if (!isLate)
            {
                dropped += batch.Before - batch.From;
            }

            if (batch.Origin is { Store: var store } && (!isLate || point is not null))
            {
                sources.Add(store);
            }
        }

        NameStoresLeftOut(plan.Last, sources);
        Describe(plan, head, cut, dropped, moved);
        return plan.Earlier is null && cut.Through == plan.Last.Log!.Last ? plan : plan with { Cut = cut };
    }

    private void Describe(RestorePlan plan, LogHead head, LogCut cut, long dropped, long moved)
    {
        string log = plan.Last.Name;
        if (dropped > 0)
        {
            // The text of a time includes its whole millisecond.
            var common = HybridTimestamp.FromUnixMilliseconds(
                _stores.Values.Min(store => store.Last.Position.Timestamp.UnixMilliseconds) - 1);
            _warnings.Add($"'{log}' is restored without {dropped} events that were sent after the restored state of "
                + "their store. The outbox sends those of restored writes again. Effects that the others have had "
                + "in other stores or systems may remain." + (_stores.Count > 1 && _options.Timestamp is null
                    ? $" To end all stores at one time, restore to {common.ToUtcText()}."
                    : ""));
        }

        if (moved > 0)
        {
            _warnings.Add($"{moved} other records of '{log}' move up behind position {cut.Through}. An inbox "
                + "recognizes them only if they have an 'event-id' header.");
        }

        bool isFromLaterCopy = plan.Earlier is null && plan.Last.Timestamp > _options.Timestamp?.Value;
        if (cut.First > 1 && (isFromLaterCopy || (plan.Earlier is null && dropped > 0 && cut.Through < cut.First)))
        {
            _warnings.Add($"The records of '{log}' before position {cut.First} were trimmed before its backup. A "
                + "consumer that had not handled them at the restored point skips them.");
        }

        long? time = _options.Timestamp?.UnixMilliseconds;
        if (isFromLaterCopy && Array.Exists(head.Settings.Consumers, consumer => consumer.RenewedAt > time))
        {
            _warnings.Add($"No backup has the positions that the consumers of '{log}' had at that time. Reset those "
                + "without an inbox, or they skip what they have handled since.");
        }

        if (plan.Earlier is { Last: var earlier } && head.Settings.Consumers is not []
            && _options.Timestamp?.Value - earlier.Timestamp > LongReplay)
        {
            _warnings.Add($"The consumers of '{log}' go back to {earlier.Position.Timestamp.ToUtcText()}. An inbox "
                + "whose retention does not reach that far repeats effects.");
        }
    }

    private void NameStoresLeftOut(GroupState log, HashSet<string> sources) => _warnings.AddRange(
        from store in sources.Order(StringComparer.Ordinal)
        let name = PartitionName.StoreOf(store)
        where !_stores.ContainsKey(store) && (_choice.Backup.Find(store) is not null || _choice.Backup.Lacks(name))
        select $"'{log.Store}' has the events of '{name}', which is not part of this restore. The log may lack events "
            + "of that store's writes, or have events of writes that it lacks.");

    private async Task NameLogsLeftOutAsync()
    {
        HashSet<string> restored = [.. _choice.Plans.Select(plan => plan.Last.Name)];
        foreach (GroupState log in _choice.Backup.Groups.Select(copy => copy.State)
            .Where(state => _stores.Count > 0 && state.Log?.Last > 0 && !restored.Contains(state.Name)))
        {
            try
            {
                List<Manifest> chain = await _location.ReadChainAsync(_choice.Backup.Number).ConfigureAwait(false);
                RestorePlan plan = RestorePlan.Of(log.Name, chain);
                HashSet<string> sources =
                    await BlockingStream.RunAsync(() => SourcesOf(BatchesOf(plan))).ConfigureAwait(false);
                _warnings.AddRange(
                    from store in sources.Order(StringComparer.Ordinal)
                    where _stores.ContainsKey(store)
                    select $"'{PartitionName.StoreOf(store)}' sends events to '{log.Store}', which is not part of this "
                        + "restore. Events that it had sent are not sent again, and those of later writes are not "
                        + "taken back.");
            }
            catch (ReplicationException error) when (error is BackupException or EncryptionKeyException)
            {
                // Leaving a log out is the remedy for a damaged one.
            }
        }
    }

    private IEnumerable<CopiedBatch> BatchesOf(RestorePlan plan) =>
        LogCopies.ReadBatches(_location, plan.Copies, plan.FirstRecord);

    private int BackupOf(RestorePlan plan) => _location.BackupOf(FileOf(plan));

    private StorePoint? PointOf(string store)
    {
        if (!_points.ContainsKey(store) && _stores.TryGetValue(store, out RestorePlan? plan))
        {
            _points[store] = StorePoint.Find(_location, plan, _options);
        }

        return _points.TryGetValue(store, out StorePoint point) ? point : null;
    }
}
