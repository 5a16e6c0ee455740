using System.Globalization;

namespace Replication.Cli.Runtime;

/// <summary>Finds the garbage collector's environment variables that Native AOT skips silently. It reads only names
/// that start with DOTNET_, and only numbers of up to 16 hexadecimal digits, without the usual 0x.</summary>
internal sealed class IgnoredGcVariables
{
    private const string Prefix = "DOTNET_";
    private const string OldPrefix = "COMPlus_";
    private const string HeapLimit = "GCHeapHardLimit";

    public IgnoredGcVariables(Dictionary<string, string> environment)
    {
        foreach ((string name, string text) in environment.Where(variable => variable.Value.Length > 0))
        {
            string setting = name[(name.IndexOf('_', StringComparison.Ordinal) + 1)..];
            bool isIgnored = name == Prefix + setting
                ? text.Length > 16 || !text.All(char.IsAsciiHexDigit)
                : name == OldPrefix + setting && string.IsNullOrEmpty(environment.GetValueOrDefault(Prefix + setting));
            if (isIgnored && setting.StartsWith("GC", StringComparison.OrdinalIgnoreCase))
            {
                Add(name, setting, text.Trim());
            }
        }
    }

    /// <summary>Gets the settings that <see cref="GC.RefreshMemoryLimit"/> can still apply.</summary>
    public Dictionary<string, ulong> HeapLimits { get; } = [];

    /// <summary>Gets a message for each of the others.</summary>
    public List<string> Warnings { get; } = [];

    private void Add(string name, string setting, string text)
    {
        bool isLimit = setting.StartsWith(HeapLimit, StringComparison.Ordinal) && setting[HeapLimit.Length..]
            is "" or "Percent" or "SOH" or "LOH" or "POH" or "SOHPercent" or "LOHPercent" or "POHPercent";
        bool isNumber = ulong.TryParse(
            text.AsSpan(text.StartsWith("0x", StringComparison.OrdinalIgnoreCase) ? 2 : 0),
            NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong value);
        if (isLimit && isNumber)
        {
            HeapLimits[setting] = value;
        }
        else if (isNumber)
        {
            Warnings.Add($"The native executable ignores {name}={text}. Set {Prefix}{setting}={value:x} instead.");
        }
        else if (isLimit)
        {
            Warnings.Add($"{name}={text} is ignored. Give a hexadecimal number, or use --memory-limit-bytes.");
        }
    }
}
