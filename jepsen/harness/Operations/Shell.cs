using System.Diagnostics;
using System.Globalization;
using System.Text;
using Harness.Drivers;
using KvProcesses.Processes;

namespace Harness.Operations;

/// <summary>The operator's terminal: one bash, whose commands become a script. One call at a time.</summary>
/// <remarks>The nodes are children of the shell. It ends them and unmounts their disks when its input closes, so
/// nothing is left even if the harness is killed.</remarks>
internal sealed class Shell : IAsyncDisposable
{
    private readonly string _prelude;
    private readonly StringBuilder _commands = new();
    private readonly Stopwatch _sinceCommand = new();
    private readonly CancellationToken _interrupted;
    private readonly Process _bash;

    /// <param name="directory">The working directory.</param>
    /// <param name="programs">The tools that <c>start</c> can name. Commands use <c>current</c>.</param>
    /// <param name="interrupted">Fails every later command.</param>
    public Shell(string directory, IReadOnlyDictionary<string, string> programs, CancellationToken interrupted)
    {
        (Directory, _interrupted) = (Path.GetFullPath(directory), interrupted);
        using StreamReader functions = new(typeof(Shell).Assembly.GetManifestResourceStream("prelude.sh")!);
        _prelude = string.Concat(programs.Select(program => $"{program.Key}=({CommandOf(program.Value)})\n"))
            + functions.ReadToEnd();

        // In a session of its own, so that Ctrl+C reaches only the harness.
        ProcessStartInfo start = KvNodeProgram.Prepare([], [SystemCommand.OwnSession], "bash");
        (start.WorkingDirectory, start.RedirectStandardError) = (Directory, false);
        _bash = Process.Start(start)!;
        _bash.StandardInput.WriteLine(_prelude);
    }

    public string Directory { get; }

    /// <summary>Gets the commands so far, without the functions that they use.</summary>
    public string Commands => _commands.ToString();

    /// <summary>Gets a script that repeats the commands, without the clients and the checks.</summary>
    public string Script => $"#!/usr/bin/env bash\n# Run this in an empty directory.\n{_prelude}\n{Commands}";

    /// <summary>Makes a text one word of a command.</summary>
    public static string Quote(string text) =>
        text.Length > 0 && text.All(c => char.IsAsciiLetterOrDigit(c) || "-_./:,=".Contains(c))
            ? text
            : $"'{text.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    public void Comment(string text) => _commands.Append(CultureInfo.InvariantCulture, $"\n# {text}\n");

    /// <summary>Runs a command of the script, which must succeed.</summary>
    /// <returns>Its standard output.</returns>
    public async Task<string> RunAsync(string line) => Require(line, await TryAsync(line));

    /// <summary>Runs a command of the script, which may fail.</summary>
    public async Task<ProgramResult> TryAsync(string line)
    {
        if (_sinceCommand.Elapsed.TotalSeconds >= 1)
        {
            _commands.Append(CultureInfo.InvariantCulture, $"sleep {_sinceCommand.Elapsed.TotalSeconds:f0}\n");
        }

        _commands.Append(line).Append('\n');
        ProgramResult result = await QueryAsync(line);
        _sinceCommand.Restart();
        return result;
    }

    /// <summary>Runs a command that changes nothing, and leaves it out of the script.</summary>
    public async Task<ProgramResult> QueryAsync(string line)
    {
        _interrupted.ThrowIfCancellationRequested();
        await _bash.StandardInput.WriteLineAsync($"{{ {line}\n}} > .output 2> .error < /dev/null; echo $?");
        string code = await _bash.StandardOutput.ReadLineAsync(_interrupted)
            ?? throw new InvalidOperationException($"bash ended during `{line}`.");
        ProgramResult result = new(
            int.Parse(code, CultureInfo.InvariantCulture), await ReadAsync(".output"), await ReadAsync(".error"));
        await File.AppendAllTextAsync(
            Path.Combine(Directory, "terminal.log"),
            $"{DateTime.UtcNow:HH:mm:ss.fff} exit {code}: {line}\n{result.Output}{result.Error}", _interrupted);
        return result;
    }

    /// <summary>Gets the output of a command that must have succeeded.</summary>
    public static string Require(string line, ProgramResult result) => result.ExitCode == 0
        ? result.Output
        : throw new ViolationException("commands", $"`{line}` exited with {result.ExitCode}: {result.Error.Trim()}");

    public async ValueTask DisposeAsync()
    {
        _bash.StandardInput.Close();
        await _bash.WaitForExitAsync(CancellationToken.None);
        _bash.Dispose();
    }

    private static string CommandOf(string program) =>
        (program.EndsWith(".dll", StringComparison.Ordinal) ? $"{Quote(KvNodeProgram.Prepare([]).FileName)} " : "")
        + Quote(program);

    private Task<string> ReadAsync(string file) => File.ReadAllTextAsync(Path.Combine(Directory, file), _interrupted);
}
