using KvProcesses.Processes;

namespace Replication.SystemTests.Databases;

public sealed class RedisServer(params string[] options) : DatabaseServer
{
    public string ConnectionString => $"127.0.0.1:{Port},asyncTimeout=60000";

    protected override string[] Command =>
    [
        "redis-server", "--bind", "127.0.0.1", "--port", $"{Port}", "--save", "", "--repl-diskless-sync-delay", "0",
        .. options,
    ];

    protected override int StopSignal => PosixSignals.Kill;

    public static async Task<RedisServer> StartNewAsync(params string[] options)
    {
        RedisServer server = new(options);
        await server.StartAsync();
        return server;
    }

    /// <summary>Starts a replica, and waits until it has synchronized.</summary>
    public static async Task<RedisServer> StartReplicaAsync(int primaryPort)
    {
        RedisServer replica = await StartNewAsync("--replicaof", "127.0.0.1", $"{primaryPort}");
        await UntilAsync(async () => (await replica.ExecuteAsync("INFO")).Contains("link_status:up"));
        return replica;
    }

    public async Task<string> ExecuteAsync(params string[] command)
    {
        ToolResult result = await CallAsync(command);
        result.AssertSuccess();
        return result.Output.Trim();
    }

    protected override async Task<bool> IsReadyAsync() => (await CallAsync("DBSIZE")).ExitCode == 0;

    private Task<ToolResult> CallAsync(params string[] command) =>
        Tool.RunAsync("redis-cli", ["-e", "-h", "127.0.0.1", "-p", $"{Port}", .. command]);
}
