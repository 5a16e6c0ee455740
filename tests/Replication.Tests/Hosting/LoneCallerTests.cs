using System.Diagnostics;
using System.Reflection;
using System.Runtime.CompilerServices;
using Replication.Groups.Shell;
using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>A caller that is alone and has promised not to block goes on behind the step that ended its call.</summary>
[Trait("Size", "Large")]
public sealed class LoneCallerTests
{
    // The executor's own thread may run a step too, or something may wait for the next.
    private const int Calls = 200;

    [Fact]
    public async Task It_goes_on_when_the_executor_is_free()
    {
        await using TestCluster cluster = await StartAsync(options => options.AllowSynchronousContinuations = true);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        int behindAStep = 0;

        for (int i = 0; i < Calls; i++)
        {
            await PutAsync(store, () => behindAStep += IsBehindAStep() ? 1 : 0);
        }

        Assert.True(behindAStep > 1, $"{behindAStep} of {Calls} did.");
    }

    [Fact]
    public async Task If_it_throws_there_the_host_is_faulted_as_within_a_step()
    {
        await using TestCluster cluster = await StartAsync(options => options.AllowSynchronousContinuations = true);
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(Store);
        InvalidOperationException thrown = new("The caller's code has thrown.");
        bool throws = false;

        for (int i = 0; i < Calls && !throws; i++)
        {
            await PutAsync(store, () => _ = (throws = IsBehindAStep()) ? throw thrown : 0);
        }

        Assert.True(throws);
        Assert.True(SpinWait.SpinUntil(() => leader.Fault is not null, Patience));
        Assert.Same(thrown, leader.Fault);
    }

    [Fact]
    public async Task One_whose_calls_end_in_the_steps_that_they_start_does_not_nest()
    {
        await using TestCluster cluster = await StartAsync(
            options => (options.AllowSynchronousContinuations, options.ForwardWrites) = (true, false));
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        KeyValueStore rejecting = (await cluster.FollowerAsync()).KeyValueStore(Store);
        int behindAStep = 0;
        int framesMax = 0;

        async Task CallAsync()
        {
            await store.TryPutAsync(Bytes("k"), Bytes("v")).ConfigureAwait(false);
            behindAStep += IsBehindAStep() ? 1 : 0;
            for (int puts = 0; puts < 100; puts++)
            {
                await rejecting.TryPutAsync(Bytes("k"), Bytes("v")).ConfigureAwait(false);
                framesMax = Math.Max(framesMax, new StackTrace().FrameCount);
            }
        }

        for (int i = 0; i < Calls && behindAStep < 3; i++)
        {
            await Task.Run(CallAsync).WaitAsync(Patience);
        }

        Assert.Equal(3, behindAStep);
        Assert.InRange(framesMax, 1, 200);
    }

    [Fact]
    public async Task What_it_calls_there_starts_when_it_has_returned()
    {
        await using TestCluster cluster = await StartAsync(options => options.AllowSynchronousContinuations = true);
        await using TestCluster idle = await StartAsync(options => options.ForwardWrites = false);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        KeyValueStore rejecting = (await idle.FollowerAsync()).KeyValueStore(Store);
        List<bool> endedAtOnce = [];

        for (int i = 0; i < 10 * Calls && endedAtOnce.Count < 20; i++)
        {
            Task rejected = Task.CompletedTask;
            await PutAsync(store, () =>
            {
                if (IsBehindAStep())
                {
                    ValueTask<KeyValueWriteResult> call = rejecting.TryPutAsync(Bytes("k"), Bytes("v"));
                    endedAtOnce.Add(call.IsCompleted);
                    rejected = call.AsTask();
                }
            });
            await rejected.WaitAsync(Patience);
        }

        // Now and then the step of a heartbeat may find the call.
        Assert.Equal(20, endedAtOnce.Count);
        Assert.InRange(endedAtOnce.Count(ended => ended), 0, 5);
    }

    // No async method in between: it would keep what is thrown.
    private static Task<KeyValueWriteResult> PutAsync(KeyValueStore store, Action goOn) =>
        GoOnAfterAsync(store.TryPutAsync(Bytes("k"), Bytes("v")), goOn).WaitAsync(Patience);

    private static Task<KeyValueWriteResult> GoOnAfterAsync(ValueTask<KeyValueWriteResult> call, Action goOn)
    {
        TaskCompletionSource<KeyValueWriteResult> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ConfiguredValueTaskAwaitable<KeyValueWriteResult>.ConfiguredValueTaskAwaiter put =
            call.ConfigureAwait(false).GetAwaiter();
        put.UnsafeOnCompleted(() =>
        {
            try
            {
                goOn();
            }
            finally
            {
                ended.SetResult(put.GetResult());
            }
        });

        return ended.Task;
    }

    // Both frames catch, and so are there in optimized code too.
    private static bool IsBehindAStep()
    {
        MethodBase?[] methods = [.. new StackTrace().GetFrames().Select(frame => frame.GetMethod())];
        return methods.Any(method => method?.DeclaringType == typeof(ExecutorLoop))
            && !methods.Any(method => method?.DeclaringType == typeof(StepLoop) && method.Name == "RunStep");
    }
}
