namespace Replication.Stores;

/// <summary>A store that can be injected before its node has started.</summary>
internal sealed class NodeStore(ReplicationNode node, string name) : DelegatingKeyValueStore(
    name, async token => (await node.GetHostAsync(token).ConfigureAwait(false)).OpenStore(name));
