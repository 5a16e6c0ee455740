using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli;

/// <summary>The parsing rules that all commands share.</summary>
internal static class CommandLine
{
    public static Option<bool> Json { get; } =
        new("--json") { Description = "print one JSON object per line", Recursive = true, Arity = ArgumentArity.Zero };

    /// <exception cref="NodeException">The arguments do not fit the command.</exception>
    public static ParseResult Parse(Command root, IReadOnlyList<string> arguments)
    {
        // Keys, values and passwords may start with '@' or '-'.
        ParseResult parsed = root.Parse(
            Normalize(root, arguments),
            new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false });
        bool isHelpOrVersion = parsed.Action is not ParseErrorAction
            && parsed.Action != parsed.CommandResult.Command.Action;
        return !isHelpOrVersion && FindProblem(parsed) is { } problem
            ? throw new NodeException(ExitCode.BadSetting, $"{problem}; see --help.")
            : parsed;
    }

    /// <summary>Creates an option whose parser reports bad input with a <see cref="FormatException"/>.</summary>
    public static Option<T> Option<T>(string name, string form, string description, Func<string, T> parse) => new(name)
    {
        HelpName = form,
        Description = description,
        Arity = ArgumentArity.ExactlyOne,
        CustomParser = result => ParseValue(name, result, parse),
    };

    /// <summary>Creates an argument whose parser reports bad input with a <see cref="FormatException"/>.</summary>
    public static Argument<T> Argument<T>(
        string name, string description, Func<string, T> parse, bool isOptional = false) => new(name)
        {
            Description = description,
            Arity = isOptional ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
            CustomParser = result => ParseValue(name, result, parse),
        };

    /// <summary>Creates an option that takes no value.</summary>
    public static Option<bool> Flag(string name, string description) =>
        new(name) { Description = description, Arity = ArgumentArity.Zero };

    public static Command With(this Command command, params Option[] options)
    {
        Array.ForEach(options, command.Add);
        return command;
    }

    /// <summary>Creates an option for a whole number from 1 to <paramref name="max"/>.</summary>
    public static Option<int?> Number(string name, string description, int max) =>
        Option<int?>(name, "NUMBER", description, text => Quantities.Count(text) is > 0 and int value && value <= max
            ? value
            : throw new FormatException($"a number from 1 to {max} is expected"));

    /// <summary>Sets the action of a command, and returns the command.</summary>
    public static Command Runs(this Command command, Func<ParseResult, Task<ExitCode>> action)
    {
        command.SetAction(async (parsed, _) => (int)await action(parsed));
        return command;
    }

    private static T? ParseValue<T>(string name, ArgumentResult result, Func<string, T> parse)
    {
        try
        {
            return result.Tokens is [.., var last] ? parse(last.Value) : default;
        }
        catch (FormatException e)
        {
            result.AddError($"{name} is \"{Excerpt.Of(result.Tokens[^1].Value)}\": {e.Message}");
            return default;
        }
    }

    private static IEnumerable<string> FlagsOf(Command command) => command.Options
        .Where(option => option.Arity.MaximumNumberOfValues == 0).Select(option => option.Name)
        .Concat(command.Subcommands.SelectMany(FlagsOf));

    private static List<string> Normalize(Command root, IReadOnlyList<string> arguments)
    {
        List<string> words = [.. arguments];
        HashSet<string> flags = [.. FlagsOf(root)];
        (Command current, int depth, bool hasOperand) = (root, 0, false);
        for (int i = 0; i < words.Count && words[i] != "--"; i++)
        {
            string word = words[i];
            switch (word.Split('=', 2))
            {
                case [string flag, _] when flags.Contains(flag):
                    throw new NodeException(ExitCode.BadSetting, $"{flag} takes no value; see --help.");
                case [['-', '-', _, ..] name, ""]:
                    // The parser would take the next argument as the value of "--prefix=".
                    words[i] = name;
                    words.Insert(++i, "");
                    break;
                case [['-', '-', ..]] when !flags.Contains(word):
                    i++;
                    break;
                case [_] when !hasOperand && current.Subcommands.FirstOrDefault(c => c.Name == word) is { } named:
                    // A command's options may come before its name.
                    words.RemoveAt(i);
                    words.Insert(depth++, word);
                    current = named;
                    break;
                default:
                    hasOperand |= !word.StartsWith('-');
                    break;
            }
        }

        return words;
    }

    private static string? FindProblem(ParseResult parsed)
    {
        CommandResult result = parsed.CommandResult;

        // The parser would take a misspelled option for a key or a value.
        Token[] operands = [.. result.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens)];
        Token? misspelled = parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash).FirstOrDefault(
            token => token.Value is ['-', '-', ..] && operands.Any(operand => ReferenceEquals(operand, token)));
        if (misspelled is not null)
        {
            return $"{misspelled.Value} is not an option" + (OptionHint(misspelled.Value) is { Length: > 0 } hint
                ? hint
                : " (if it is data, put -- before it)");
        }

        if (parsed.UnmatchedTokens is [string unknown, ..])
        {
            string[] names = [.. result.Command.Subcommands.Select(command => command.Name)];
            return names.Length > 0
                    ? $"{unknown} is not a command{Spelling.Hint(unknown, names)}: it is "
                        + $"{string.Join(", ", names[..^1])} or {names[^1]}"
                : unknown.StartsWith('-') ? $"{unknown} is not an option{OptionHint(unknown)}"
                : $"\"{unknown}\" is one argument too many (quote text that contains spaces)";
        }

        OptionResult? empty = result.Children.OfType<OptionResult>().FirstOrDefault(option =>
            option.Option.Arity.MinimumNumberOfValues > 0 && option.Tokens.Count < option.IdentifierTokenCount);
        return empty is not null ? $"{empty.Option.Name} needs a value"
            : parsed.Errors is [var error, ..] ? error.Message.TrimEnd('.')
            : null;

        string OptionHint(string typed) => Spelling.Hint(
            typed.Split('=')[0], [.. result.Command.Options.Select(option => option.Name), Json.Name, "--help"]);
    }
}
