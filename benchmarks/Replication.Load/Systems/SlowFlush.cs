using System.Diagnostics;
using System.Globalization;

namespace Replication.Load.Systems;

/// <summary>Slows the disk down for a process, whatever it is written in: the kernel holds up each call that makes data
/// durable, and no other.</summary>
internal static class SlowFlush
{
    private static readonly Lazy<string> Program = new(Compile);

    /// <summary>Gets a program and its arguments to run a node under.</summary>
    /// <param name="microseconds">How long each flush takes, at least.</param>
    /// <returns>Nothing for 0. The node has the process id that was started.</returns>
    public static IReadOnlyList<string> Wrapper(int microseconds) =>
        microseconds == 0 ? [] : [Program.Value, microseconds.ToString(CultureInfo.InvariantCulture)];

    private static string Compile()
    {
        string program = Path.Combine(AppContext.BaseDirectory, "slow-flush");
        using Process compiler = ServerProcess.Start([], ["cc", "-O2", "-pthread", "-o", program, program + ".c"]);
        compiler.WaitForExit();
        return compiler.ExitCode == 0
            ? program
            : throw new InvalidOperationException(
                $"cc could not compile {program}.c; --flush-time needs the headers of the C library and of Linux.");
    }
}
