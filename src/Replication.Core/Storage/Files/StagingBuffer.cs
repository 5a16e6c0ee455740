using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Replication.Storage.Files;

/// <summary>A loan of aligned memory, from which a direct write needs no copy. Dispose of it once.</summary>
/// <remarks>On Linux it lies in huge pages. A disk gets a request in one piece for each run of physical memory, and a
/// virtual disk can take twice as long for pieces of 4 KiB.</remarks>
internal readonly unsafe ref partial struct StagingBuffer
{
    /// <summary>The part of a buffer that holds an ordinary write. The rest takes no memory until it is used.</summary>
    public const int HugePageBytes = 2 << 20;

    private const int Size = 2 * HugePageBytes;
    private const int UseHugePages = 14;

    // Any thread may step the log's writer, so a buffer for each would add up.
    private static readonly ConcurrentQueue<nint> Idle = new();

    private readonly nint _start;

    private StagingBuffer(nint start) => _start = start;

    public Span<byte> Bytes => new((void*)_start, Size);

    public static StagingBuffer Rent()
    {
        if (!Idle.TryDequeue(out nint start))
        {
            // Without huge pages, writes are only slower.
            start = (nint)NativeMemory.AlignedAlloc(Size, HugePageBytes);
            _ = OperatingSystem.IsLinux() ? Advise(start, Size, UseHugePages) : 0;
        }

        return new(start);
    }

    public void Dispose() => Idle.Enqueue(_start);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(nint start, nuint length, int advice);
}
