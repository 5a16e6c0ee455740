using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;
using Microsoft.Win32.SafeHandles;

namespace Replication.Storage.Files;

/// <summary>Writes whole pages of a file past the page cache (O_DIRECT), by a second descriptor. One caller at a
/// time.</summary>
/// <remarks>The kernel forgets what it had cached of these pages, so that reads by the first descriptor see the new
/// bytes. The disk's own cache still takes a sync.</remarks>
internal sealed partial class DirectWriter(SafeFileHandle handle) : IDisposable
{
    /// <summary>Where a write may begin and end: smaller parts would have the disk read before it writes.</summary>
    public const int PageBytes = 4096;

    // The numbers of Linux on x64.
    private const int WriteOnlyDirect = 0x1 | 0x4000;
    private const int Statx = 332;
    private const int EmptyPath = 0x1000;
    private const uint DirectAlignments = 0x2000;

    /// <summary>Opens an open file again, under whatever name it has by now.</summary>
    /// <returns>Null unless the system says that direct writes of pages work for this file, as Linux does from 6.1 on
    /// for ext4 and XFS.</returns>
    public static DirectWriter? TryOpen(SafeFileHandle file)
    {
        if (!OperatingSystem.IsLinux() || !Sse2.X64.IsSupported
            || Describe(Statx, file, "", EmptyPath, DirectAlignments, out FileStatus status) != 0
            || (status.Mask & DirectAlignments) == 0
            || status.OffsetAlignment is 0 or > PageBytes || status.MemoryAlignment > PageBytes)
        {
            return null;
        }

        string path = $"/proc/self/fd/{file.DangerousGetHandle()}";
        return SystemCalls.Open(path, WriteOnlyDirect, out SafeFileHandle direct) == 0 ? new(direct) : null;
    }

    /// <summary>Writes; offset and length are multiples of <see cref="PageBytes"/>.</summary>
    /// <exception cref="IOException">The disk refused.</exception>
    public unsafe void Write(long offset, ReadOnlySpan<byte> source)
    {
        fixed (byte* start = source)
        {
            if ((nuint)start % StagingBuffer.HugePageBytes == 0)
            {
                RandomAccess.Write(handle, source, offset);
                return;
            }
        }

        using StagingBuffer buffer = StagingBuffer.Rent();
        Span<byte> staging = buffer.Bytes[..StagingBuffer.HugePageBytes];
        for (int at = 0; at < source.Length; at += staging.Length)
        {
            int count = Math.Min(staging.Length, source.Length - at);
            CopyPastCaches(source.Slice(at, count), staging[..count]);
            RandomAccess.Write(handle, staging[..count], offset + at);
        }
    }

    public void Dispose() => handle.Dispose();

    // Only the disk reads these bytes, and it read this memory last: an ordinary store would first have to get each
    // line back. Whole lines, to an aligned place.
    private static unsafe void CopyPastCaches(ReadOnlySpan<byte> source, Span<byte> destination)
    {
        const int VectorBytes = 16;
        fixed (byte* from = source, to = destination)
        {
            for (int at = 0; at < source.Length; at += VectorBytes)
            {
                Sse2.StoreAlignedNonTemporal(to + at, Sse2.LoadVector128(from + at));
            }
        }

        // Such stores keep no order: they are in memory before the disk is told.
        Sse.StoreFence();
    }

    // Older C libraries have no function for it.
    [LibraryImport("libc", EntryPoint = "syscall", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint Describe(
        nint number, SafeFileHandle file, string path, nint flags, nuint mask, out FileStatus status);

    // struct statx
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct FileStatus
    {
        [FieldOffset(0)]
        public uint Mask;

        [FieldOffset(152)]
        public uint MemoryAlignment;

        [FieldOffset(156)]
        public uint OffsetAlignment;
    }
}
