using Replication;

namespace Recipes.Programs;

public static class LogProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IReplicatedLog log = client.ReplicatedLog("events");

        long position = await log.AppendStringAsync("order placed");
        LogRecord record = await log.ReadAsync(from: position).FirstAsync();
        Console.WriteLine(record.ReadString()); // order placed
        // end
        return record.ReadString();
    }
}
