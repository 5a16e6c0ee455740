using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;

namespace Replication.Cli.Help;

/// <summary>Prints the two long lists, of commands and of a node's options, by task.</summary>
internal sealed class GroupedHelp(bool showsAll) : SynchronousCommandLineAction
{
    private const int MaxNameWidth = 36;

    public override bool ClearsParseErrors => true;

    public static Option[] CreateOptions() =>
    [
        new HelpOption("--help", "-h") { Action = new GroupedHelp(showsAll: false) },
        new HelpOption("--help-all")
        {
            Action = new GroupedHelp(showsAll: true),
            Description = "Also show rarely used commands and options",
        },
    ];

    public override int Invoke(ParseResult parseResult)
    {
        Command root = parseResult.RootCommandResult.Command;
        Command command = parseResult.CommandResult.Command;
        TextWriter output = parseResult.InvocationConfiguration.Output;
        if (command == root)
        {
            output.WriteLine($"{root.Description}\n\nUsage:\n  {root.Name} COMMAND [options]");
            Write(output, root, root.Name, HelpTopic.Commands);
            output.WriteLine($"'{root.Name} COMMAND --help' describes a command.");
            return 0;
        }

        if (command.Name == "run" && root.Subcommands.Contains(command))
        {
            output.WriteLine($"{command.Description}\n\nUsage:\n  {root.Name} run [options]");
            Write(output, command, $"{root.Name} run", HelpTopic.RunOptions);
            return 0;
        }

        return new HelpAction().Invoke(parseResult);
    }

    private static string UsageOf(Symbol symbol) =>
        symbol is Option { HelpName: { } value } ? $"{symbol.Name} <{value}>" : symbol.Name;

    private void Write(TextWriter output, Command command, string path, HelpTopic[] topics)
    {
        Dictionary<string, Symbol> symbols =
            command.Children.Where(symbol => !symbol.Hidden).ToDictionary(symbol => symbol.Name.TrimStart('-'));
        HelpTopic other = new("Other", [], [.. symbols.Keys.Except(topics.SelectMany(t => t.Common.Concat(t.Rare)))]);
        (string Title, Symbol Symbol)[] rows =
        [
            .. from topic in topics.Append(other)
               from name in showsAll ? topic.Common.Concat(topic.Rare) : topic.Common
               select (topic.Title, symbols[name]),
        ];
        int width = rows.Select(row => UsageOf(row.Symbol).Length).Where(length => length <= MaxNameWidth).Max();
        foreach (IGrouping<string, Symbol> group in rows.GroupBy(row => row.Title, row => row.Symbol))
        {
            output.WriteLine($"\n{group.Key}:");
            foreach (Symbol symbol in group)
            {
                string usage = UsageOf(symbol);
                string cell = usage.Length > width ? $"{usage}\n  {new string(' ', width)}" : usage.PadRight(width);
                output.WriteLine($"  {cell}  {symbol.Description}");
            }
        }

        output.WriteLine(showsAll ? "" : $"\n'{path} --help-all' lists {symbols.Count - rows.Length} more.");
    }
}
