using Microsoft.Extensions.Time.Testing;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Benchmarks.Tests;

/// <summary>What counts as the end of an outage, with time that passes only where the test says so.</summary>
public class FailoverMeasurementTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task An_outage_is_counted_from_the_signal_to_a_put_that_began_when_the_victim_was_gone()
    {
        ScriptedSystem system = new() { RefusedAfterKill = 3 };

        Task<FailoverResult> running = new FailoverMeasurement(system, clients: 0, system.Time).RunAsync();

        // The victim may still answer what begins now.
        Assert.Equal(["put", "signal"], system.Events);
        system.EndVictim();
        FailoverResult result = await running;

        Assert.Equal(
            ["put", "signal", "gone", "put", "put", "put", "put", "restored"], system.Events);
        Assert.Equal(2000 + (4 * 100), result.OutageMilliseconds);
    }

    [Fact]
    public async Task The_kill_comes_under_load_and_a_put_that_hangs_is_waited_for()
    {
        HangingSystem system = new();

        Task<FailoverResult> running = new FailoverMeasurement(system, clients: 3, system.Time).RunAsync();
        await system.Killed.Task.WaitAsync(Patience);
        await system.Hangs.Task.WaitAsync(Patience);
        system.Time.Advance(TimeSpan.FromSeconds(7));
        Assert.False(running.IsCompleted);
        system.Answer.SetResult(true);

        Assert.Equal(7000, (await running.WaitAsync(Patience)).LongestPutMilliseconds);
        Assert.InRange(system.PutsBeforeKill, 3 * 40, int.MaxValue);
    }

    private abstract class FakeSystem : IElectedSystem
    {
        public FakeTimeProvider Time { get; } = new();

        public string Name => "fake";

        public string Description => "";

        public IReadOnlyList<StoreCall> Operations => [];

        public IEnumerable<(int ProcessId, string Directory)> Nodes => [];

        public Task StartAsync(string directory) => Task.CompletedTask;

        public Task<IClients> ConnectAsync(Workload load) => throw new NotSupportedException();

        public abstract Task<bool> PutAsync(
            ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken);

        public ServerTimes Times() => default;

        public Task<long> TermAsync() => Task.FromResult(1L);

        public Task<Func<Task>> PrepareKillAsync() => Task.FromResult<Func<Task>>(KillAsync);

        public virtual Task RestoreAsync() => Task.CompletedTask;

        public Task AddLearnerAsync(CancellationToken limit) => throw new NotSupportedException();

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;

        protected abstract Task KillAsync();
    }

    /// <summary>Answers at once; after the kill probes once a put hangs, and that when the test says so.</summary>
    private sealed class HangingSystem : FakeSystem
    {
        private int _puts;

        public TaskCompletionSource Killed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Hangs { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<bool> Answer { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int PutsBeforeKill => _puts;

        public override async Task<bool> PutAsync(
            ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
        {
            await Task.Yield();
            if (!Killed.Task.IsCompleted)
            {
                Interlocked.Increment(ref _puts);
            }
            else if (key.Span.SequenceEqual("probe"u8))
            {
                await Hangs.Task;
            }
            else
            {
                Hangs.TrySetResult();
                return await Answer.Task;
            }

            return true;
        }

        protected override Task KillAsync()
        {
            Killed.SetResult();
            return Task.CompletedTask;
        }
    }

    /// <summary>Two seconds from the signal to the end of the process, 100 ms per put.</summary>
    private sealed class ScriptedSystem : FakeSystem
    {
        private readonly TaskCompletionSource _gone = new();
        private int _putsAfterKill;

        public List<string> Events { get; } = [];

        public int RefusedAfterKill { get; init; }

        public override Task<bool> PutAsync(
            ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
        {
            bool isGone = Events.Contains("gone");
            Events.Add("put");
            Time.Advance(TimeSpan.FromMilliseconds(100));
            return Task.FromResult(!isGone || ++_putsAfterKill > RefusedAfterKill);
        }

        public override Task RestoreAsync()
        {
            Events.Add("restored");
            return Task.CompletedTask;
        }

        public void EndVictim()
        {
            Time.Advance(TimeSpan.FromSeconds(2));
            Events.Add("gone");
            _gone.SetResult();
        }

        protected override Task KillAsync()
        {
            Events.Add("signal");
            return _gone.Task;
        }
    }
}
