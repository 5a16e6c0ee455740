namespace Replication.Cli.Runtime;

/// <summary>Limits the garbage collector's heap, so that the whole process stays within a memory limit.</summary>
internal static class HeapLimit
{
    /// <summary>The smallest limit that a process can keep.</summary>
    public const long MinProcessBytes = MinHeapBytes + RuntimeBytes;

    // Code, thread stacks and the native heap.
    private const long RuntimeBytes = 192 << 20;

    // A smaller heap would turn a few large requests into an out-of-memory failure.
    private const long MinHeapBytes = 256 << 20;

    public static long For(long processBytes) =>
        Math.Max(MinHeapBytes, processBytes - Math.Max(RuntimeBytes, processBytes / 4));

    /// <summary>Lowers the heap limit; never raises that of a container. Call it while the heap is small.</summary>
    /// <param name="processBytes">The memory limit; 0 for none.</param>
    public static void Apply(long processBytes)
    {
        if (processBytes > 0 && Environment.Is64BitProcess
            && For(processBytes) < GC.GetGCMemoryInfo().TotalAvailableMemoryBytes)
        {
            AppContext.SetData("GCHeapHardLimit", (ulong)For(processBytes));
            GC.RefreshMemoryLimit();
        }
    }
}
