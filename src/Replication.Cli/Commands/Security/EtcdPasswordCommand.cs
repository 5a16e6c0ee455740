using System.CommandLine;
using System.Text;
using Replication.Etcd.Authentication;
using Replication.Parsing;
using Replication.Primitives;
using Spectre.Console;

namespace Replication.Cli.Commands;

/// <summary>Adds a user to the password file of the etcd API, or changes a password.</summary>
internal static class EtcdPasswordCommand
{
    private static readonly Argument<string> FilePath =
        CommandLine.Argument("FILE", "the file for --etcd-passwords; created if missing", SettingText.Path);

    private static readonly Argument<string> User =
        CommandLine.Argument("USER", "the user, who is a 'subject' in the access policy", text => text);

    public static Command Create() =>
        new Command("etcd-password", "Set an etcd user's password, from standard input.") { FilePath, User }
            .Runs(parsed => Task.FromResult(Execute(parsed)));

    private static ExitCode Execute(ParseResult parsed)
    {
        (string path, string user) = (parsed.GetRequiredValue(FilePath), parsed.GetRequiredValue(User));
        string password = Console.IsInputRedirected || !AnsiConsole.Profile.Capabilities.Interactive
            ? ReadLine()
            : AnsiConsole.Prompt(new TextPrompt<string>("Password:").Secret());
        bool isNewFile = !File.Exists(path), isNewUser;
        try
        {
            isNewUser = PasswordFile.Set(path, PasswordEntry.Create(user, password));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"Cannot write {path}: {e.Message}", e);
        }

        if (parsed.GetValue(CommandLine.Json))
        {
            ReportLine.Write(new() { ["user"] = user, ["path"] = path, ["isNewUser"] = isNewUser });
        }
        else
        {
            // A mistyped name must not look like the change of a leaked password.
            string done = isNewFile ? $"Created the file {path} with the new user"
                : isNewUser ? "Added the new user"
                : "Changed the password of";
            Console.WriteLine($"{done} '{user}'. Copy {path} to every node.");
        }

        return ExitCode.Stopped;
    }

    // Unlike the console's reader, this one skips a byte order mark.
    private static string ReadLine()
    {
        using StreamReader input = new(Console.OpenStandardInput());
        StringBuilder line = new();
        while (input.Read() is >= 0 and not ('\r' or '\n') and int next)
        {
            line.Append((char)next);
            if (line.Length > BoundedInput.MaxBytes)
            {
                throw new ArgumentException("The first line of standard input is too long for a password.");
            }
        }

        return line.ToString();
    }
}
