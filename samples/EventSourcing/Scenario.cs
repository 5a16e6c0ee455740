using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Replication;

namespace EventSourcing;

/// <summary>Appends orders, kills the consumer and the leader meanwhile, and checks the totals.</summary>
internal static class Scenario
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    public static async Task<bool> RunAsync()
    {
        using Processes processes = new();
        try
        {
            return await RunAsync(processes).WaitAsync(Limit);
        }
        catch (Exception error)
        {
            Console.Error.WriteLine(error);
            return false;
        }
    }

    private static async Task<bool> RunAsync(Processes processes)
    {
        Process[] nodes = [processes.StartNode(1), processes.StartNode(2), processes.StartNode(3)];
        Uri[] at = processes.Addresses;
        using ReplicationClient client = new(new() { Endpoints = { at[0], at[1], at[2] }, CallTimeout = Limit });
        await client.BootstrapAsync();

        // A new log accepts producers and consumers once its leader has heard from every member.
        while ((await client.ReplicatedLog("orders").GetInfoAsync()).HistoryId == 0)
        {
            await Task.Delay(100);
        }

        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await using LogProducer producer = client.ReplicatedLog("orders").CreateProducer();
        Process worker = processes.StartWorker();

        string[] items = ["tea", "coffee", "cocoa"];
        Order[] orders = [.. Enumerable.Range(1, 120).Select(i => new Order(items[i % 3], 1 + (i % 7)))];
        LogAppendResult last = await AppendAsync(orders[..60]);
        await ProjectedAsync(20);

        worker.Kill();
        Console.WriteLine("Killed the consumer.");
        Task<LogAppendResult> appending = AppendAsync(orders[60..100]);
        nodes[Math.Max(last.Leader.Value, 1) - 1].Kill();
        Console.WriteLine("Killed the leader.");
        processes.StartWorker();

        last = await AppendAsync(orders[100..]);
        await appending;
        await ProjectedAsync(last.Position);

        bool isExact = last.Position == orders.Length;
        foreach (string item in items)
        {
            long expected = orders.Where(order => order.Item == item).Sum(order => order.Quantity);
            long actual = await NumberAsync($"totals/{item}");
            Console.WriteLine($"{item}: ordered {expected}, projected {actual}");
            isExact &= actual == expected;
        }

        Console.WriteLine(isExact ? "The totals are exact." : "The totals are wrong.");
        return isExact;

        async Task<LogAppendResult> AppendAsync(Order[] some) => (await Task.WhenAll(some.Select(async order =>
            await producer.AppendAsync(JsonSerializer.SerializeToUtf8Bytes(order)))))[^1];

        async Task<long> NumberAsync(string key) =>
            long.Parse(await store.GetStringAsync(key) ?? "0", CultureInfo.InvariantCulture);

        async Task ProjectedAsync(long position)
        {
            while (await NumberAsync("position") < position)
            {
                await Task.Delay(100);
            }
        }
    }
}
