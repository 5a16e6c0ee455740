using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

/// <summary>Three nodes and a client, for the tests that do not stop nodes.</summary>
[CollectionDefinition(nameof(SharedCluster))]
public sealed class SharedCluster : ICollectionFixture<SharedCluster.Nodes>
{
    public sealed class Nodes : Applications
    {
        private IHost[]? _nodes;
        private ReplicationClient? _client;

        public Uri Endpoint => Address(1);

        /// <summary>Empties the store, and returns it.</summary>
        public async Task<IKeyValueStore> ResetAsync(bool remote)
        {
            _nodes ??= await FoundAsync();
            _client ??= Client(1);
            await Store(_nodes[0]).DeleteInStepsAsync(KeyRange.All);
            return remote ? _client.KeyValueStore("orders") : Store(_nodes[1]);
        }

        public async Task<PartitionedStore> CreatePartitionedAsync(string name, int partitions)
        {
            await ResetAsync(remote: true);
            await _client!.CreateStoreAsync(name, GroupKind.KeyValueStore, new StoreLayout { Partitions = partitions });
            return await _client.OpenPartitionedStoreAsync(name);
        }

        public override async ValueTask DisposeAsync()
        {
            await base.DisposeAsync();
            _client?.Dispose();
        }
    }
}
