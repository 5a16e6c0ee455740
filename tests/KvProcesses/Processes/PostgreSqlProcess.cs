using System.Diagnostics;
using Replication.TestSupport;

namespace KvProcesses.Processes;

/// <summary>A PostgreSQL server on loopback, with its data in a temporary directory. Not thread-safe.</summary>
/// <remarks>The user <c>postgres</c> needs no password, and all others do.</remarks>
/// <param name="logFile">Receives what the server and its tools print.</param>
public sealed class PostgreSqlProcess(string logFile) : IAsyncDisposable
{
    private const string DebianPrograms = "/usr/lib/postgresql";

    // SIGQUIT ends the server without a checkpoint, and unlike SIGKILL frees its shared memory.
    private const int Quit = 3;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly TemporaryDirectory _directory = new("postgresql");
    private Process? _server;

    public int Port { get; } = FreePorts.Take(1)[0];

    /// <summary>Gets the folder of PostgreSQL's programs; null for the PATH, or else Debian's newest.</summary>
    public string? Programs { get; init; }

    /// <summary>Gets whether the server flushes its writes. Tests do not need that.</summary>
    public bool Flushes { get; init; }

    public string LogFile => logFile;

    /// <summary>Gets the connection string of the superuser.</summary>
    public string ConnectionString => $"Host=127.0.0.1;Port={Port};Username=postgres;Timeout=60;Command Timeout=120";

    private string Data => Path.Combine(_directory.Path, "data");

    /// <summary>Gets the command that runs one of PostgreSQL's programs, which refuse to run as root.</summary>
    /// <param name="name">The program.</param>
    /// <param name="programs">As <see cref="Programs"/>.</param>
    public static string[] CommandOf(string name, string? programs = null)
    {
        string path = (programs ?? Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Where(folder => File.Exists(Path.Combine(folder, "initdb")))
            .Concat(Directory.Exists(DebianPrograms)
                ? Directory.GetDirectories(DebianPrograms).OrderDescending().Select(each => Path.Combine(each, "bin"))
                : [])
            .Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists)
            ?? throw new InvalidOperationException(
                $"PostgreSQL's {name} is neither on the PATH nor in {DebianPrograms}. Install the package postgresql.");
        return Environment.IsPrivilegedProcess
            ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env", path]
            : [path];
    }

    /// <summary>Starts a new primary.</summary>
    /// <param name="settings">Lines for <c>postgresql.conf</c>, which standbys inherit.</param>
    /// <exception cref="InvalidOperationException">PostgreSQL is missing or does not start.</exception>
    public async Task CreateAsync(params string[] settings)
    {
        await ReplaceDataAsync("initdb", "--auth=trust", "--encoding=UTF8", "--locale=C.UTF-8");
        await File.AppendAllLinesAsync(Path.Combine(Data, "postgresql.conf"), settings);
        await File.WriteAllTextAsync(Path.Combine(Data, "pg_hba.conf"), """
            host all,replication postgres 127.0.0.1/32 trust
            host all all 127.0.0.1/32 scram-sha-256

            """);
        await StartAsync();
    }

    /// <summary>Discards the data, and starts as a streaming standby of the server at a loopback port.</summary>
    public async Task FollowAsync(int port)
    {
        await ReplaceDataAsync(
            "pg_basebackup", "--host=127.0.0.1", $"--port={port}", "--checkpoint=fast", "--write-recovery-conf");
        await StartAsync();
    }

    /// <summary>Ends the server at once, as in a crash.</summary>
    public async Task StopAsync()
    {
        using Process? server = Interlocked.Exchange(ref _server, null);
        if (server is { HasExited: false })
        {
            PosixSignals.Send(server.Id, Quit);
            await server.WaitForExitAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _directory.Dispose();
    }

    private string[] Program(string name) => CommandOf(name, Programs);

    private async Task ReplaceDataAsync(string program, params string[] arguments)
    {
        string[] command = [.. Program(program), "-D", Data, "-U", "postgres", "--no-sync", .. arguments];
        await StopAsync();
        if (Directory.Exists(Data))
        {
            Directory.Delete(Data, recursive: true);
        }

        if ((Environment.IsPrivilegedProcess && !await SucceedsAsync(["chown", "postgres", _directory.Path]))
            || !await SucceedsAsync(command))
        {
            throw Failure($"{program} failed");
        }
    }

    private async Task StartAsync()
    {
        _server = Start(
            [.. Program("postgres"), "-D", Data, "-h", "127.0.0.1", "-p", $"{Port}", "-k", "", $"--fsync={Flushes}"]);
        long start = Stopwatch.GetTimestamp();
        while (!await SucceedsAsync([.. Program("pg_isready"), "-q", "-h", "127.0.0.1", "-p", $"{Port}"]))
        {
            if (_server.HasExited || Stopwatch.GetElapsedTime(start) > Limit)
            {
                throw Failure("PostgreSQL did not start");
            }

            await Task.Delay(100);
        }
    }

    private async Task<bool> SucceedsAsync(string[] command)
    {
        using Process process = Start(command);
        await process.WaitForExitAsync().WaitAsync(Limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        process.Kill();
        await process.WaitForExitAsync();
        return process.ExitCode == 0;
    }

    private Process Start(string[] command) => KvNodeProgram.Start(
        new("sh", ["-c", "exec \"$@\" >> \"$0\" 2>&1", Path.GetFullPath(logFile), .. command])
        {
            WorkingDirectory = _directory.Path,
        });

    private InvalidOperationException Failure(string what) =>
        new($"{what}: {string.Join(" | ", File.ReadLines(logFile).TakeLast(3))}");
}
