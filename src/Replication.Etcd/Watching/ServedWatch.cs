using Replication.Access;
using Replication.Etcd.Kv;
using Replication.Etcd.Protocol;
using Replication.Kv;
using Replication.Kv.Shell;
using static Replication.Etcd.Protocol.WatchCreateRequest.Types;

namespace Replication.Etcd.Watching;

/// <summary>One watch of a stream.</summary>
internal sealed class ServedWatch(long id, WatchCreateRequest request, KeyRange range, WatchCursor cursor)
{
    private const int FragmentBytes = 1 << 20;

    private readonly bool _skipsPuts = request.Filters.Contains(FilterType.Noput);
    private readonly bool _skipsDeletes = request.Filters.Contains(FilterType.Nodelete);
    private readonly bool _fragments = request.Fragment;

    public long Id => id;

    public KeyRange Range => range;

    public WatchCursor Cursor => cursor;

    /// <summary>Gets the first revision that the client asked for; 0 if it named none.</summary>
    public long StartRevision { get; } = request.StartRevision;

    public bool WantsProgress { get; } = request.ProgressNotify;

    /// <summary>Gets or sets whether it has sent no event since the last progress interval began.</summary>
    public bool IsQuiet { get; set; } = true;

    public bool IsProgressDue { get; set; }

    public AccessPolicy? AllowedBy { get; set; }

    public bool Wants(KeyValueChange change) => !(change.IsDelete ? _skipsDeletes : _skipsPuts);

    /// <summary>Builds the response for whole revisions, or its fragments if the client accepts them.</summary>
    public void AddResponses(
        Queue<WatchResponse> responses, IReadOnlyList<KeyValueChange> changes, ResponseHeader header, bool copies)
    {
        WatchResponse response = new() { Header = header, WatchId = id };
        int bytes = 0;
        foreach (KeyValueChange change in changes.Where(Wants))
        {
            Event next = EventOf(change, copies);
            int size = _fragments ? next.CalculateSize() : 0;
            if (bytes > 0 && bytes + size > FragmentBytes)
            {
                response.Fragment = true;
                responses.Enqueue(response);
                (response, bytes) = (new() { Header = header, WatchId = id }, 0);
            }

            response.Events.Add(next);
            bytes += size;
        }

        responses.Enqueue(response);
    }

    private static Event EventOf(KeyValueChange change, bool copies) => new()
    {
        Type = change.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = KeyValueOf(change.Item, copies),
        PrevKv = change.Previous is { } previous ? KeyValueOf(previous, copies) : null,
    };

    private static KeyValue KeyValueOf(in KeyValueItem item, bool copies) =>
        KvResponses.Of(copies ? item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() } : item);
}
