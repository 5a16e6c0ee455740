using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Cli.Commands;

namespace Replication.ProcessTests.Commands;

public sealed class LockCommandTests : ToolTestBase
{
    [Fact]
    public Task A_lock_outlasts_the_children_of_its_program() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteKeyValueStore store = client.KeyValueStore("kv");

        // The signal ends the script. Its child then gets one too, but takes its time.
        Process stopped = Lock("a", "(trap 'echo term; read x; exit' TERM; echo ready; read x); echo late");
        Process lost = Lock("b", "setsid sh -c 'sleep 100; echo late' & echo $REPLICATION_LEASE");
        Process ignoring = Lock("c", "exec 3<&0; (read x <&3; echo alive) & exit 7", "--ignore-children");
        Assert.Equal("ready", await NextLineAsync(stopped));
        PosixSignals.Send(stopped.Id, PosixSignals.Terminate);
        Assert.Equal("term", await NextLineAsync(stopped));
        await NoticeAsync(stopped);
        Assert.Equal(1, await store.CountAsync("_locks/a/"));
        stopped.StandardInput.Close();
        Assert.Equal(143, await ExitCodeAsync(stopped));

        await NoticeAsync(lost);
        await SucceedAsync("lease", "revoke", await NextLineAsync(lost));
        Assert.Equal(14, await ExitCodeAsync(lost));
        Assert.Empty(await lost.StandardOutput.ReadToEndAsync().WaitAsync(Wait.Patience));

        Assert.Equal(7, await ExitCodeAsync(ignoring));
        ignoring.StandardInput.Close();
        Assert.Equal("alive", await NextLineAsync(ignoring));
        Assert.Equal(0, await store.CountAsync());
    });

    [Fact]
    public Task The_program_ends_with_a_tool_that_is_killed() => WithDevAsync(["--nodes=1"], async () =>
    {
        Process tool = Lock("a", "echo ready; read x");
        Assert.Equal("ready", await NextLineAsync(tool));

        tool.Kill();

        // The output ends only once the program, which shares it, has ended too.
        Assert.Empty(await tool.StandardOutput.ReadToEndAsync().WaitAsync(Wait.Patience));
    });

    [Fact]
    public async Task A_signal_during_the_start_reaches_the_program() =>
        Assert.Equal(143, await GuardedProcess.RunAsync(new("sleep", ["30"]), null, new(canceled: true), default));

    [Fact]
    public async Task An_early_signal_that_is_handled_after_the_start_reaches_the_program()
    {
        using CancellationTokenSource signaled = new();
        Task<int> run = GuardedProcess.RunAsync(new("sleep", ["30"]), null, signaled.Token, default);

        await signaled.CancelAsync();

        Assert.Equal(143, await run);
    }

    [Fact]
    public async Task Keep_alive_retries_past_the_time_to_live_until_the_lease_is_gone()
    {
        using ReplicationClient unused = new(new() { Endpoints = { new("http://127.0.0.1:1") } });
        int renewals = 0;
        KeepAliveLoop loop = new(new ScriptedStore(unused.KeyValueStore("kv"), "-+-----+"), 1, _ => renewals++);

        await loop.RunAsync(default).WaitAsync(Wait.Patience);

        Assert.Equal(2, renewals);
    }

    private static async Task NoticeAsync(Process tool)
    {
        string? line;
        do
        {
            line = await tool.StandardError.ReadLineAsync().WaitAsync(Wait.Patience);
            Assert.NotNull(line);
        }
        while (!line.Contains("until its children end", StringComparison.Ordinal));
    }

    private Process Lock(string name, string script, params string[] options) =>
        Start(["lock", name, "--ttl", "10min", .. options, "--", "sh", "-c", script]);

    /// <summary>Renews a very short lease for each '+', fails for each '-', and then says that it is gone.</summary>
    private sealed class ScriptedStore(IKeyValueStore store, string script) : DelegatingKeyValueStore(store)
    {
        private readonly Queue<char> _steps = new(script);

        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken) =>
            request is StoreRequest.KeepAlive renewal
                ? renewal.Return<T>(Renew(renewal.LeaseId))
                : base.ExecuteAsync(request, cancellationToken);

        private ValueTask<LeaseInfo?> Renew(long leaseId) =>
            !_steps.TryDequeue(out char step) ? default
            : step == '+' ? new(new LeaseInfo(leaseId, TimeSpan.FromMilliseconds(20), default))
            : throw new WriteFailedException(WriteOutcome.Rejected, RejectReason.NoQuorum);
    }
}
