using Replication.Kv.Shell;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Workloads;

/// <summary>Gathers the puts that reach a replica into frames, as a client's stream does. Some frames have a deadline
/// that passes while they are in flight.</summary>
internal sealed class FramedPuts(GroupReplica replica)
{
    private readonly RandomStream _random =
        new(replica.Process.Node.Cluster.Config.Seed, RandomPurpose.Frames, replica.Process.Node.Number);

    private readonly List<TaskCompletionSource<PutOutcome>> _callers = [];
    private PutFrame? _open;

    public async ValueTask<KeyValueWriteResult> PutAsync(
        KeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request)
    {
        if (_open is null)
        {
            _open = store.OpenFrame(capacity: 4, capacityBytes: 256);
            _ = CommitAsync(_open);
        }

        TaskCompletionSource<PutOutcome> caller = new();
        _open.Add(key, value, request);
        _callers.Add(caller);
        PutOutcome outcome = await caller.Task.ConfigureAwait(false);
        return outcome.Error is OperationCanceledException
            ? new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum }
            : outcome.GetResult();
    }

    private async Task CommitAsync(PutFrame frame)
    {
        await DelayAsync(maxMilliseconds: 200).ConfigureAwait(false);
        TaskCompletionSource<PutOutcome>[] callers = [.. _callers];
        _callers.Clear();
        _open = null;

        using CancellationTokenSource deadline = new();
        Task commit = frame.CommitAsync(deadline.Token);
        if (_random.Chance(0.1))
        {
            await DelayAsync(maxMilliseconds: 40).ConfigureAwait(false);
            CancelOnThisThread(deadline);
        }

        await commit.ConfigureAwait(false);
        for (int i = 0; i < callers.Length; i++)
        {
            callers[i].SetResult(frame.TakeOutcome(i));
        }
    }

    private static void CancelOnThisThread(CancellationTokenSource source) => source.Cancel();

    private Task DelayAsync(int maxMilliseconds) =>
        SimulatedDelay.StartAsync(replica.Process, TimeSpan.FromMilliseconds(_random.Below(maxMilliseconds)));
}
