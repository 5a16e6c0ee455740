using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Kv;
using Replication.Etcd.Protocol;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Kv.Watching;
using static Replication.Etcd.Protocol.WatchCreateRequest.Types;

namespace Replication.Etcd.Watching;

/// <summary>One watch of a stream.</summary>
internal sealed class ServedWatch(long id, WatchCreateRequest request, StoreWatch source, AccessPolicy? allowedBy)
{
    private const int FragmentBytes = 1 << 20;

    private readonly bool _skipsPuts = request.Filters.Contains(FilterType.Noput);
    private readonly bool _skipsDeletes = request.Filters.Contains(FilterType.Nodelete);
    private readonly bool _fragments = request.Fragment;
    private AccessPolicy? _allowedBy = allowedBy;

    public long Id => id;

    public StoreWatch Source => source;

    /// <summary>Gets the first revision that the client asked for; 0 if it named none.</summary>
    public long StartRevision { get; } = request.StartRevision;

    public bool WantsAll => !_skipsPuts && !_skipsDeletes;

    /// <summary>Gets or sets whether it has sent no event since the last progress interval began.</summary>
    public bool IsQuiet { get; set; } = true;

    public bool IsProgressDue { get; set; }

    /// <summary>Checks the caller's rights again if the policy has changed.</summary>
    public void Authorize(EtcdCall call)
    {
        AccessPolicy? policy = call.Caller?.Access.Policy;
        if (policy != _allowedBy)
        {
            call.Access?.All(AccessRights.Read, source.Keys.Range, unmasked: true);
            _allowedBy = policy;
        }
    }

    /// <summary>Gets the size of the events that pass the filters.</summary>
    public ResultSize SizeOf(SharedChange[] changes) => changes.Where(Wants).Aggregate(
        default(ResultSize), (sum, next) => sum + SizeOf(next.Change.Item) + SizeOf(next.Change.Previous));

    /// <summary>Builds the response for whole revisions, or its fragments if the client accepts them.</summary>
    public void AddResponses(Queue<WatchResponse> responses, SharedChange[] changes, ResponseHeader header)
    {
        WatchResponse response = new() { Header = header, WatchId = id };
        int bytes = 0;
        foreach (SharedChange shared in WantsAll ? changes : Array.FindAll(changes, Wants))
        {
            var next = (Event)(shared.EtcdEncoding ??= EventOf(shared.Change));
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

        if (response.Events.Count > 0)
        {
            responses.Enqueue(response);
        }
    }

    private static ResultSize SizeOf(KeyValueItem? item) =>
        item is { } present ? new(TransactionRunner.SizeOf(present), 1) : default;

    private static Event EventOf(KeyValueChange change) => new()
    {
        Type = change.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = KvResponses.Of(change.Item),
        PrevKv = change.Previous is { } previous ? KvResponses.Of(previous) : null,
    };

    private bool Wants(SharedChange shared) => !(shared.Change.IsDelete ? _skipsDeletes : _skipsPuts);
}
