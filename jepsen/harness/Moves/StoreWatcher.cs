using System.Collections.Concurrent;
using Harness.Histories;
using Harness.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Moves;

/// <summary>Watches a whole partitioned store, and resumes from the text of its last position.</summary>
/// <param name="maxBatches">After how many batches it ends a healthy watch and resumes.</param>
internal sealed class StoreWatcher(int id, PartitionedStore store, Recorder recorder, int maxBatches)
{
    private readonly ConcurrentDictionary<string, long> _revisions = [];

    public bool HasSeen(KeyValueItem item) => _revisions.GetValueOrDefault(Keys.Text(item.Key)) >= item.ModRevision;

    /// <summary>Records that the watch has had time to deliver every write so far.</summary>
    public void NoteEnd() => Record(MoveCheck.End, default);

    public async Task RunAsync(PartitionedPosition start, CancellationToken stop)
    {
        string position = start.ToString();
        while (true)
        {
            try
            {
                await foreach (PartitionedChangeBatch batch in store
                    .WatchAsync(KeyRange.All, PartitionedPosition.Parse(position), cancellationToken: stop)
                    .Take(maxBatches))
                {
                    Record(batch);
                    position = batch.Position.ToString();
                }

                Record(MoveCheck.Resume, default);
            }
            catch (Exception error) when (WorkloadClient.IsOfStore(error) && !stop.IsCancellationRequested)
            {
                Record(MoveCheck.Resume, HistoryValue.FromText($"{error.GetType().Name}: {error.Message}"));
                await Task.Delay(200, stop);
            }
        }
    }

    private void Record(PartitionedChangeBatch batch)
    {
        foreach (KeyValueChange change in batch.Changes)
        {
            string key = Keys.Text(change.Item.Key);
            Record(MoveCheck.Change, HistoryValue.FromList(
                batch.Partition, change.Revision, HistoryValue.FromText(key), Keys.Number(change.Item.Value)));
            _revisions[key] = change.Revision;
        }
    }

    private void Record(string f, HistoryValue value) => recorder.Add(new HistoryEvent
    {
        Type = HistoryEventType.Info,
        Process = HistoryValue.FromText("watcher"),
        F = f,
        Key = id,
        Value = value,
    });
}
