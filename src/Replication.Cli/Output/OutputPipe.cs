using System.Runtime.InteropServices;

namespace Replication.Cli.Output;

/// <summary>Detects that the reader of standard output is gone, as after <c>| head</c>.</summary>
/// <remarks>.NET ignores SIGPIPE and its console hides EPIPE. Polling also works while nothing is printed.</remarks>
internal static class OutputPipe
{
    private const short PollOut = 4;
    private const short PollError = 8;
    private const short PollHangUp = 16;

    /// <summary>Gets whether the output is closed. Always false on Windows.</summary>
    public static bool IsClosed
    {
        get
        {
            PollRequest output = new(Descriptor: 1, PollOut, Returned: 0);
            return !OperatingSystem.IsWindows() && Poll(ref output, 1, 0) > 0
                && (output.Returned & (PollError | PollHangUp)) != 0;
        }
    }

    /// <summary>Runs work that prints, and cancels it without an error when the output closes.</summary>
    public static async Task WhileOpenAsync(Func<CancellationToken, Task> print)
    {
        using CancellationTokenSource closed = new();
        await using Timer check = new(_ => closed.CancelAfter(IsClosed ? 0 : Timeout.Infinite), null, 100, 100);
        try
        {
            await print(closed.Token);
        }
        catch (OperationCanceledException) when (closed.IsCancellationRequested)
        {
            // The reader has all that it wants.
        }
    }

    [DllImport("libc", EntryPoint = "poll")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Poll(ref PollRequest requests, nuint count, int timeoutMilliseconds);

    private record struct PollRequest(int Descriptor, short Events, short Returned);
}
