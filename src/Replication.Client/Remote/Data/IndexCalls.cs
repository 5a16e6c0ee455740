using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Makes the calls for the indexes of one store.</summary>
internal sealed class IndexCalls(string name, RemoteCaller caller)
{
    private readonly StoreCalls _calls = new(name, caller);
    private readonly StoreCalls _version2 = new(name, caller) { NewFeature = "This index" };

    public ValueTask<IndexInfo> CreateAsync(IndexDefinition index, CancellationToken token) => index is { Version: 2 }
        ? _version2.WriteAsync(IndexMethods.CreateVersion2, RequestFor(index), IndexConversions.ToStore, token)
        : _calls.WriteAsync(IndexMethods.Create, RequestFor(index), IndexConversions.ToStore, token);

    public ValueTask<bool> DropAsync(IndexDefinition index, CancellationToken token) =>
        _calls.WriteAsync(IndexMethods.Drop, RequestFor(index), response => response.Found, token);

    public ValueTask<IndexListing> ListAsync(in ReadConsistency level, CancellationToken token)
    {
        ListIndexesRequest request = new()
        {
            Group = name,
            Level = (Api.V1.ReadLevel)level.Level,
            Options = ReadConversions.OptionsOf(level),
            UseDefaultLevel = !level.IsSpecified,
            WithVersion2 = true,
        };
        return _calls.ReadAsync(IndexMethods.List, request, CallKinds.Of(level), IndexConversions.ToStore, token);
    }

    public ValueTask<KeyValuePage> ReadAsync(IndexQuery query, in ReadConsistency level, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(query);
        return _calls.ReadAsync(
            IndexMethods.Lookup, query.ToApi(name, level), CallKinds.Of(level), found => found.Page.ToStore(), token);
    }

    private IndexRequest RequestFor(IndexDefinition index)
    {
        ArgumentNullException.ThrowIfNull(index);
        return new() { Group = name, Index = index.ToApi() };
    }
}
