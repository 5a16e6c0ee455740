using System.Collections;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Replication.Cli.Runtime;

/// <summary>Does for the native executable what the portable runtime does when it starts.</summary>
internal static class NativeStartup
{
    private const int LinuxOpenFiles = 7;
    private const int MacOpenFiles = 8;
    private const nuint MacMaxOpenFiles = 10_240;

    public static void Apply()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            RaiseOpenFileLimit();
            ApplyHeapLimits();
        }
    }

    private static void RaiseOpenFileLimit()
    {
        bool isMac = OperatingSystem.IsMacOS();
        int resource = isMac ? MacOpenFiles : LinuxOpenFiles;
        if ((isMac || OperatingSystem.IsLinux()) && Environment.Is64BitProcess
            && GetLimit(resource, out ResourceLimit limit) == 0)
        {
            limit.Soft = isMac ? Math.Clamp(MacMaxOpenFiles, limit.Soft, limit.Hard) : limit.Hard;

            // If this fails, the node's budgets follow the old limit.
            _ = SetLimit(resource, in limit);
        }
    }

    private static void ApplyHeapLimits()
    {
        IgnoredGcVariables ignored = new(Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
            .ToDictionary(variable => (string)variable.Key, variable => (string?)variable.Value ?? ""));
        ignored.Warnings.ForEach(warning => Console.Error.WriteLine($"{Tool.Name}: warning: {warning}"));
        if (ignored.HeapLimits.Count == 0)
        {
            return;
        }

        foreach ((string setting, ulong value) in ignored.HeapLimits)
        {
            AppContext.SetData(setting, value);
        }

        try
        {
            GC.RefreshMemoryLimit();
        }
        catch (InvalidOperationException e)
        {
            string limits = string.Join(", ", ignored.HeapLimits.Select(limit => $"{limit.Key}=0x{limit.Value:x}"));
            throw new NodeException(
                ExitCode.BadSetting, $"The environment sets {limits}, which cannot be used: {e.Message} Correct it.");
        }
    }

    [DllImport("libc", EntryPoint = "getrlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int GetLimit(int resource, out ResourceLimit limit);

    [DllImport("libc", EntryPoint = "setrlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SetLimit(int resource, in ResourceLimit limit);

    [StructLayout(LayoutKind.Sequential)]
    private record struct ResourceLimit(nuint Soft, nuint Hard);
}
