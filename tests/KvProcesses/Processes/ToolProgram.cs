namespace KvProcesses.Processes;

/// <summary>The build of the replication tool that tests run.</summary>
public static class ToolProgram
{
    /// <summary>Gets the native executable whose full path is in the variable NATIVE_TOOL, if that is set.</summary>
    public static string? Native { get; } =
        Environment.GetEnvironmentVariable("NATIVE_TOOL") is { Length: > 0 } path ? path : null;

    /// <summary>Gets <see cref="Native"/>, or else the portable tool beside the running program.</summary>
    public static string Location { get; } = Native ?? KvNodeProgram.Assembly;
}
