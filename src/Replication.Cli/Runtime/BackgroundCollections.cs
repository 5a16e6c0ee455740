namespace Replication.Cli.Runtime;

/// <summary>The runtime's collections of the whole heap, which should run beside the node.</summary>
/// <remarks>Before .NET 11 one that must first start its thread may stop the process instead (dotnet/runtime#119383;
/// docs/operate/limits.md). The server collector keeps that thread, so only the first is at risk.</remarks>
internal static class BackgroundCollections
{
    // A smaller heap is never collected in the background.
    private const int HeapBytesMin = 5 << 20;

    /// <summary>Has the first one made, while the heap is small.</summary>
    public static void Start()
    {
        byte[] ballast = GC.AllocateUninitializedArray<byte>(HeapBytesMin);
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        GC.KeepAlive(ballast);
    }
}
