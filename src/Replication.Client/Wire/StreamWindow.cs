namespace Replication.Grpc.Wire;

/// <summary>The smallest HTTP/2 window of a node's streams: what a sender can make it buffer unadmitted.</summary>
internal static class StreamWindow
{
    public const int MaxBytes = 2 << 20;

    public static int Bytes { get; } =
        (int)Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 3072, 128 << 10, MaxBytes);
}
