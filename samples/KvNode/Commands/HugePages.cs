using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace KvNode.Commands;

/// <summary>Has Linux move the managed heap into huge pages: a store's keys and values lie all over it, and with small
/// pages the processor has to look up where each of them is.</summary>
/// <remarks>The collector takes its memory in small steps, so that it never gets huge pages by itself, and the kernel's
/// own worker makes less than one a second. No byte changes by this, wherever the heap is believed to be.</remarks>
internal static class HugePages
{
    private const long PageBytes = 2 << 20;
    private const string Policy = "/sys/kernel/mm/transparent_hugepage/enabled";

    // MADV_COLLAPSE, from Linux 6.1 on.
    private const int Collapse = 25;

    // Whoever touches a page waits while it is moved, for milliseconds on a virtual machine.
    private const int RestFactor = 4;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    /// <summary>Goes on with it until the process ends; does nothing where the system has no huge pages, or has them
    /// turned off.</summary>
    public static void Start()
    {
        if (OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture == Architecture.X64
            && LinesOf(Policy) is [var policy] && !policy.Contains("[never]", StringComparison.Ordinal)
            && GC.GetConfigurationVariables().GetValueOrDefault("GCRegionRange") is long bytes and > 0)
        {
            // The first pinned objects lie where the heap begins.
            byte[] pinned = GC.AllocateArray<byte>(1, pinned: true);
            long begin = Marshal.UnsafeAddrOfPinnedArrayElement(pinned, 0) & -PageBytes;
            new Thread(() => Run(begin, begin + bytes)) { IsBackground = true, Name = "huge pages" }.Start();
        }
    }

    /// <summary>Finds the huge pages that fit into the memory which a range has in use.</summary>
    /// <param name="mappings">The lines of /proc/self/maps.</param>
    /// <param name="begin">The first address of the range.</param>
    /// <param name="end">The first address behind it.</param>
    /// <returns>Their addresses.</returns>
    internal static IEnumerable<long> Within(IEnumerable<string> mappings, long begin, long end)
    {
        foreach (string mapping in mappings)
        {
            // Without a name: neither a file nor a stack.
            if (mapping.Split([' ', '-'], 3) is [var from, var to, var rest]
                && rest.TrimEnd() == "rw-p 00000000 00:00 0")
            {
                long last = Math.Min(Address(to), end) - PageBytes;
                for (long page = (Math.Max(Address(from), begin) + PageBytes - 1) & -PageBytes; page <= last;
                    page += PageBytes)
                {
                    yield return page;
                }
            }
        }
    }

    private static string[] LinesOf(string path)
    {
        try
        {
            return File.ReadAllLines(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Not there, hidden, or no descriptor is left: the node does as well with small pages.
            return [];
        }
    }

    private static long Address(string text) => long.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static void Run(long begin, long end)
    {
        int seen = 0;
        while (true)
        {
            Thread.Sleep(Interval);

            // Without a collection hardly anything has changed.
            if (GC.CollectionCount(0) is var collections && collections != seen)
            {
                seen = collections;
                foreach (long page in Within(LinesOf("/proc/self/maps"), begin, end))
                {
                    Move(page);
                }
            }
        }
    }

    // One that is huge already takes no time. An error leaves the page as it is.
    private static void Move(long page)
    {
        long begun = Stopwatch.GetTimestamp();
        _ = Advise((nint)page, (nint)PageBytes, Collapse);
        if (Stopwatch.GetElapsedTime(begun) * RestFactor is { TotalMilliseconds: >= 1 } rest)
        {
            Thread.Sleep(rest);
        }
    }

    [DllImport("libc", EntryPoint = "madvise")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Advise(nint address, nint length, int advice);
}
