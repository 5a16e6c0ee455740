using Replication.Load.Measuring;

namespace Replication.Load.Systems;

/// <summary>The servers of a key-value store, as the measurements see them.</summary>
internal interface ILoadedSystem : IServers
{
    string Name { get; }

    /// <summary>Gets the version and what was configured otherwise than by default.</summary>
    string Description { get; }

    /// <summary>Gets what its clients can ask for.</summary>
    IReadOnlyList<StoreCall> Operations { get; }

    /// <summary>Does the maintenance, outside the measured time, that a load benefits from.</summary>
    Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Makes clients for one measurement, which talk to the node that leads now or to one that follows it;
    /// disposing them closes their connections.</summary>
    Task<IClients> ConnectAsync(Workload load);
}

/// <summary>Processor time used so far.</summary>
/// <param name="All">By all nodes.</param>
/// <param name="Leader">By the one that led when clients connected last.</param>
internal readonly record struct ServerTimes(TimeSpan All, TimeSpan Leader);

/// <summary>Clients of a system, each with one call under way. Callable from any thread.</summary>
internal interface IClients : IDisposable
{
    /// <summary>Sets a key; true if it was acknowledged as durable on a majority.</summary>
    /// <param name="client">Which client asks, from 0.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">Its value.</param>
    Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value);

    /// <summary>Sets several keys, each once; true if all were acknowledged. Without a call that does it: by single
    /// puts that leave together.</summary>
    /// <param name="client">Which client asks, from 0.</param>
    /// <param name="puts">The keys and their values.</param>
    async Task<bool> PutAsync(int client, IReadOnlyList<KeyValuePair<byte[], byte[]>> puts) =>
        (await Task.WhenAll(puts.Select(put => PutAsync(client, put.Key, put.Value)))).All(done => done);

    /// <summary>Reads a key as the load says; true if it was answered, also if the key isn't there.</summary>
    /// <param name="client">Which client asks, from 0.</param>
    /// <param name="key">The key.</param>
    Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key);
}
