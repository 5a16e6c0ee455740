global using static Replication.Access.Tests.TestData;
using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Logging;
using Replication.Hosting;

namespace Replication.Access.Tests;

internal static class TestData
{
    public static Principal Ana => new() { Subject = "ana" };

    public static string Example { get; } = File.ReadAllText("access-policy.example.yaml");

    public static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    /// <summary>Builds nodes with the stores "kv" and "twin", and the log "audit".</summary>
    public static TestCluster NewCluster(int nodes = 1) => new(TestCluster.InMemory(nodes))
    {
        Define = node => Array.ForEach(["kv", "twin"], node.KeyValueStores.Add),
    };

    /// <summary>Starts the only node, and waits until its stores have revisions.</summary>
    public static async Task<ReplicaHost> StartOnlyNodeAsync(this TestCluster cluster)
    {
        ReplicaHost host = await cluster.StartNodeAsync(1);
        await Wait.UntilAsync(async () => await HasRevisionsAsync("kv") && await HasRevisionsAsync("twin"));
        return host;

        async Task<bool> HasRevisionsAsync(string store) =>
            (await host.KeyValueStore(store).GetAsync(new byte[1], Replication.ReadConsistency.Eventual)).Revision > 0;
    }

    /// <summary>Writes rules for every caller and store, one per line from line 3.</summary>
    public static string YamlOf(params IEnumerable<string> rules) =>
        "version: 1\nrules:\n" + string.Concat(rules.Select(rule => $"- {{principals: '*', stores: '*', {rule}}}\n"));

    public static AccessPolicy PolicyOf(params IEnumerable<string> rules) => AccessPolicy.Parse(YamlOf(rules));

    public static T Pick<T>(this Random random, params T[] items) => items[random.Next(items.Length)];

    public static Task<AccessDeniedException> DeniedAsync<T>(Func<ValueTask<T>> call) =>
        Assert.ThrowsAsync<AccessDeniedException>(() => call().AsTask().WaitAsync(Wait.Patience));
}

internal sealed class RecordingLogger : ILogger
{
    public ConcurrentQueue<(int Id, string Text, Dictionary<string, object?> Fields)> Entries { get; } = [];

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => Entries.Enqueue(
        (eventId.Id, formatter(state, exception), new((IEnumerable<KeyValuePair<string, object?>>)state!)));
}
