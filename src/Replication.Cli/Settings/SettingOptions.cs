using System.CommandLine;

namespace Replication.Cli.Settings;

/// <summary>Exposes the settings as command-line options.</summary>
internal static class SettingOptions
{
    public const string Config = "--config";

    private static readonly Dictionary<string, Setting> ByName = SettingTable.All.ToDictionary(setting => setting.Name);

    /// <summary>Adds an option for each of the named settings.</summary>
    public static Command WithSettings(this Command command, params string[] names)
    {
        foreach (Setting setting in names.Select(name => ByName[name]))
        {
            command.Add(Repeatable(setting.Option, setting.Form, setting.Description));
        }

        return command;
    }

    /// <summary>Accepts all other settings without listing them, so one argument list serves every command.</summary>
    public static Command WithHiddenSettings(this Command command)
    {
        HashSet<string> listed = [.. command.Options.Select(option => option.Name)];
        foreach (Setting setting in SettingTable.All.Where(s => listed.Add(s.Option)))
        {
            command.Add(Repeatable(setting.Option, setting.Form, setting.Description, hidden: true));
        }

        return command;
    }

    public static Command WithConfig(this Command command)
    {
        command.Add(Repeatable(Config, "FILE", "JSON file with settings in the section \"Replication\""));
        return command;
    }

    /// <summary>Returns each value given for an option, in order; none if the command has no such option.</summary>
    public static IEnumerable<string> ValuesOf(this ParseResult parsed, string name) =>
        parsed.CommandResult.Command.Options.Where(option => option.Name == name)
            .SelectMany(option => parsed.GetResult(option)?.Tokens ?? []).Select(token => token.Value);

    private static Option<string[]> Repeatable(string name, string form, string description, bool hidden = false) =>
        new(name) { HelpName = form, Description = description, Arity = ArgumentArity.OneOrMore, Hidden = hidden };
}
