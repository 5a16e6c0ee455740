using System.Runtime.InteropServices;
using Spectre.Console;

namespace Replication.Cli.Output;

/// <summary>Tables and progress for people.</summary>
internal static class Terminal
{
    public static void WriteTable(string[] headers, IEnumerable<string[]> rows)
    {
        Table table = new Table().AddColumns(headers);
        foreach (string[] row in rows)
        {
            table.AddRow(row.Select(cell => new Text(DataText.Printable(cell))));
        }

        IAnsiConsole console = Open(Console.Out);
        if (Console.IsOutputRedirected)
        {
            // One line per row, for grep and awk.
            table.NoBorder();
            console.Profile.Width = short.MaxValue;
        }

        console.Write(table);
    }

    /// <summary>Shows a spinner and the elapsed time on standard error, if that is a terminal and the work is slow.
    /// </summary>
    public static async Task WithProgressAsync(string description, Task work)
    {
        if (Console.IsErrorRedirected || await work.EndsWithinAsync(TimeSpan.FromSeconds(0.5)))
        {
            await work;
            return;
        }

        IAnsiConsole console = Open(Console.Error);

        // Otherwise redirected input or output would replace the spinner with a percentage that never moves.
        console.Profile.Capabilities.Interactive = true;
        ConsoleCancelEventHandler restoreCursor = (_, _) => console.Cursor.Show();
        Console.CancelKeyPress += restoreCursor;
        try
        {
            await console.Progress().AutoClear(true)
                .Columns(new SpinnerColumn(), new TaskDescriptionColumn(), new ElapsedTimeColumn())
                .StartAsync(progress =>
                {
                    progress.AddTask(Markup.Escape(DataText.Printable(description)));
                    return work;
                });
        }
        finally
        {
            Console.CancelKeyPress -= restoreCursor;
        }
    }

    /// <inheritdoc cref="WithProgressAsync(string, Task)"/>
    public static async Task<T> WithProgressAsync<T>(string description, Task<T> work)
    {
        await WithProgressAsync(description, (Task)work);
        return await work;
    }

    /// <summary>Writes a line to standard error, in place of any line of progress.</summary>
    public static void WriteNotice(string text)
    {
        text = DataText.Printable(text);
        Console.Error.WriteLine(Console.IsErrorRedirected ? text : $"\r{text,-79}");
    }

    /// <summary>Prints advice on Ctrl+C, until the result is disposed. The signal still ends the process.</summary>
    public static IDisposable OnInterrupt(string advice) => PosixSignalRegistration.Create(
        PosixSignal.SIGINT, _ => Console.Error.WriteLine($"{Environment.NewLine}Interrupted. {advice}"));

    private static IAnsiConsole Open(TextWriter writer)
    {
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(writer) });

        // A pseudo-terminal may report no size.
        if (console.Profile.Width <= 0 || console.Profile.Height <= 0)
        {
            (console.Profile.Width, console.Profile.Height) = (120, 24);
        }

        return console;
    }
}
