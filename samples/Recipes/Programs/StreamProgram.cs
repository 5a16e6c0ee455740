using Replication;

namespace Recipes.Programs;

public static class StreamProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IReplicatedLog log = client.ReplicatedLog("events");

        await using LogProducer producer = log.CreateProducer();
        await producer.EnqueueAsync("paid"u8.ToArray());
        await producer.EnqueueAsync("shipped"u8.ToArray());
        await producer.FlushAsync();

        List<string> events = [];
        await log.CreateConsumer("mailer", new() { StopAtEnd = true }).RunAsync((record, cancellationToken) =>
        {
            events.Add(record.ReadString());
            return ValueTask.CompletedTask;
        });
        Console.WriteLine(string.Join(", ", events)); // paid, shipped
        // end
        return string.Join(", ", events);
    }
}
