using System.Collections.Immutable;
using System.IO.Hashing;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

/// <summary>A key with its revisions and a hash of its value.</summary>
internal sealed record ModelItem(string Key, ulong Hash, long Create, long Mod, long Changes, long Lease)
{
    public static ModelItem Of(KeyValueItem item) => new(
        Text(item.Key), XxHash3.HashToUInt64(item.Value.Span), item.CreateRevision, item.ModRevision,
        item.ChangeCount, item.LeaseId);

    public ModelItem WithoutValue() => this with { Hash = XxHash3.HashToUInt64([]) };
}

/// <summary>The reference for a store: it keeps the whole state of every revision.</summary>
internal sealed class StoreModel
{
    private readonly List<ImmutableSortedDictionary<string, ModelItem>> _states =
        [ImmutableSortedDictionary.Create<string, ModelItem>(StringComparer.Ordinal)];

    public long Revision => _states.Count;

    public ImmutableSortedDictionary<string, ModelItem> At(long revision) => _states[(int)revision - 1];

    public IEnumerable<ModelItem> Range(long revision, KeyRange range) =>
        At(revision).Values.Where(item => range.Contains(Bytes(item.Key).Span));

    /// <summary>Applies one request whose operations have different keys, and returns the revision after it.</summary>
    public long Apply(params IEnumerable<TxnOperation> operations)
    {
        ImmutableSortedDictionary<string, ModelItem> state = _states[^1];
        foreach (TxnOperation operation in operations)
        {
            string key = Text(operation.Key);
            state.TryGetValue(key, out ModelItem? old);
            state = operation.Kind switch
            {
                TxnOperationKind.Put => state.SetItem(key, new(
                    key, XxHash3.HashToUInt64(operation.Value.Span), old?.Create ?? Revision + 1, Revision + 1,
                    (old?.Changes ?? 0) + 1, operation.LeaseId)),
                TxnOperationKind.Delete => state.Remove(key),
                _ => state.RemoveRange(
                    Range(Revision, operation.Query!.Range).Take(operation.Query.Limit).Select(item => item.Key)),
            };
        }

        if (!ReferenceEquals(state, _states[^1]))
        {
            _states.Add(state);
        }

        return Revision;
    }
}
