using Replication.Parsing;
using Replication.Settings;

namespace Replication.Cli.Settings;

/// <summary>The command line, the environment or a file of the tool.</summary>
/// <param name="nameOf">Turns the path of a key into what the user wrote.</param>
internal sealed class ToolSource(Func<string, string> nameOf) : SettingSource
{
    public static ToolSource Flags { get; } = new(flag => flag);

    public static ToolSource Environment { get; } = new(path => path.Replace(":", "__", StringComparison.Ordinal));

    public override bool SkipsEmptyValues => false;

    public static ToolSource File(string file) => new(path => $"{file}: {path}");

    public string NameOf(SettingKey key) => nameOf(key.Path);

    public override Exception Invalid(SettingKey key, string problem, Exception? cause) =>
        Error($"{NameOf(key)} is {(key.Value is null ? "invalid" : $"\"{key.Value}\"")}: {problem}.", cause);

    public override Exception Unknown(SettingKey key, IReadOnlyCollection<string> names) =>
        Error($"{NameOf(key)} is not a setting{Spelling.Hint(key.Name, names)}; see --help.{Listed(names)}");

    public override Exception Repeated(SettingKey first, SettingKey second) =>
        Error($"{NameOf(first)} and {NameOf(second)} are the same setting. Remove one.");

    private static NodeException Error(string message, Exception? cause = null) =>
        new(ExitCode.BadSetting, message, cause);
}
