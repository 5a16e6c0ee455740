using System.Runtime.CompilerServices;
using Replication.Etcd.Calls;
using Replication.Groups.Resources;
using Replication.Groups.Shell;
using Replication.Kv.EtcdMode;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;

namespace Replication.Etcd.Kv;

/// <summary>Runs operations with memory reserved for their responses. Thread-safe.</summary>
internal sealed class KvExecutor(EtcdStore store)
{
    private const int MaxInlineParts = 16;

    /// <summary>Holds the memory for the result of a get, unless that would have to wait.</summary>
    public bool TryKeep(EtcdResult result, in EtcdCall call)
    {
        ResultSize size = SizeOf(result);
        if (call.CostOf(size) <= RequestMemory.FreeBytes)
        {
            return true;
        }

        using ResponseMemory memory = new(store, call);
        bool isHeld = memory.TryHold(size);
        memory.KeepUntilSent(isHeld ? size : default);
        return isHeld;
    }

    public async ValueTask<EtcdResult> ReadAsync(EtcdOperation read, EtcdCall call)
    {
        // A call starts on a socket thread, which must not scan or wait for the disk.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        using ResponseMemory memory = new(store, call);
        ResultSize parts = new(0, read.CountParts());
        for (int attempt = 0; ; attempt++)
        {
            if (memory.TryHold(parts)
                && await store.Store.Etcd.ExecuteAsync(read, size => memory.TryHold(size + parts), call.Token)
                    .ConfigureAwait(false) is { Refusal: not EtcdRefusal.Busy } result)
            {
                memory.KeepUntilSent(SizeOf(result));
                return result;
            }

            await StepLoop.LeaveAsync();
            long estimate = call.CostOf(parts + ResultEstimate.Of(store.Replica, read, store.MaxListBytes));

            // The keys may grow during the wait. A second failure shows that the estimate is too low.
            await memory.WaitAsync(
                Math.Max(memory.WantedBytes, ResultEstimate.IsLowerBound(read) ? estimate : 0),
                Math.Max(estimate + (estimate / 16), attempt == 0 ? 0 : 4 * memory.WantedBytes)).ConfigureAwait(false);
        }
    }

    // A write cannot run twice, so it reserves its likely result first.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<EtcdResult> WriteAsync(EtcdOperation write, EtcdCall call)
    {
        ResultSize size = new(0, write.CountParts());
        if (ResultEstimate.ReturnsKeys(write) && !EtcdCosts.Exceeds(write, store.Store.Limits))
        {
            if (size.Items > MaxInlineParts || EtcdCosts.MayTakeLong(write))
            {
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }

            size += ResultEstimate.Of(store.Replica, write, KeyValueFormat.ResultBytesMax);
        }

        using ResponseMemory memory = new(store, call);
        if (!memory.TryHold(size))
        {
            await memory.WaitAsync(0, memory.WantedBytes).ConfigureAwait(false);
        }

        EtcdResult result = await store.Store.Etcd.ExecuteAsync(write, call.Token).ConfigureAwait(false);
        size = SizeOf(result);
        if (!memory.TryHold(size) && store.Memory.UsedBytes > store.Memory.LimitBytes)
        {
            // Other writes have enlarged the result. This one is committed, so it must not look refused.
            throw EtcdErrors.TimedOut();
        }

        memory.KeepUntilSent(size);
        return result;
    }

    private static ResultSize SizeOf(EtcdResult result)
    {
        ResultSize size = new(result.Encoded?.PageBytes ?? 0, 1 + (result.Encoded?.Count ?? 0));
        for (int i = 0; i < result.Items.Count; i++)
        {
            size += new ResultSize(TransactionRunner.SizeOf(result.Items[i]), 1);
        }

        foreach (EtcdResult part in result.Results)
        {
            size += SizeOf(part);
        }

        return size;
    }
}
