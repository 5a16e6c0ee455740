namespace Replication.Grpc.Wire;

/// <summary>The HTTP/2 window of a node's streams: what a sender can make it buffer without being admitted.</summary>
internal static class StreamWindow
{
    public static int Bytes { get; } =
        (int)Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 3072, 128 << 10, 2 << 20);
}
