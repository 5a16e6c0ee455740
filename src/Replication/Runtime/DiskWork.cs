using System.Runtime.ExceptionServices;

namespace Replication.Runtime;

/// <summary>Does things side by side that mostly wait for the disk: a node with thousands of groups would else wait for
/// one sync after the other.</summary>
internal static class DiskWork
{
    private const int ThreadsMax = 16;
    private const int StepsPerThreadMin = 4;

    /// <summary>Runs steps that don't need each other, a few of them on this thread.</summary>
    /// <param name="count">How many.</param>
    /// <param name="step">Runs the step of a number from 0 on.</param>
    /// <exception cref="Exception">The first error, once no step runs any more; steps that hadn't begun by then were
    /// left out.</exception>
    public static void Run(int count, Action<int> step)
    {
        Exception? error = null;
        int last = -1;
        int threads = Math.Clamp(count / StepsPerThreadMin, 1, ThreadsMax);
        Thread[] helpers = [.. Enumerable.Range(1, threads - 1).Select(_ => new Thread(Work) { IsBackground = true })];
        Array.ForEach(helpers, helper => helper.Start());
        Work();
        Array.ForEach(helpers, helper => helper.Join());
        if (error is not null)
        {
            ExceptionDispatchInfo.Throw(error);
        }

        void Work()
        {
            while (Volatile.Read(ref error) is null && Interlocked.Increment(ref last) is var at && at < count)
            {
                try
                {
                    step(at);
                }
                catch (Exception e)
                {
                    Interlocked.CompareExchange(ref error, e, null);
                }
            }
        }
    }
}
