using System.Diagnostics;
using Harness.Operations;
using Harness.Operations.Steps;
using Harness.Runs;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Soak;

/// <summary>Three nodes and a standby, with all features on, under a light and steady load.</summary>
internal sealed class SoakRun
{
    private const string Audit = "audit";
    private const string EtcdStore = "k8s";

    // Checkpoints are more frequent than by default, so that each quarter of a run has whole cycles of them.
    private const string Settings = "--checkpoint-log-bytes 4MiB --self-healing on";

    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(15);
    private readonly Shell _shell;
    private readonly Secrets _secrets;
    private readonly Site _east;
    private readonly Site _west;
    private string _token = "";

    private SoakRun(Shell shell)
    {
        Guid[] clusters = [Guid.NewGuid(), Guid.NewGuid()];
        (_shell, _secrets) = (shell, new(shell, clusters, hasTls: true));
        _east = new("east", clusters[0], shell, _secrets)
        {
            Release = new() { Stores = [Names.Store, Visitors.Shared, EtcdStore], Logs = [Names.Log, Audit] },
            Options = $"{Settings} --audit-log {Audit} --etcd 127.0.0.1:0 --etcd-store {EtcdStore} --backup-to "
                + $"{Names.Backups} --backup-interval 1min --backup-full-interval 10min --backup-keep 10 "
                + "--token-keys certs/0/token.pem --token-issuer dev --token-audience replication",
        };
        _west = new(Deployment.StandbyName, clusters[1], shell, _secrets)
        {
            Release = new() { Stores = [Names.Store, Visitors.Shared] },
            Options = Settings,
        };
    }

    private IEnumerable<Machine> Machines => _east.Machines.Concat(_west.Machines);

    public static async Task<IReadOnlyList<NamedVerdict>> RunAsync(
        string program, string directory, TimeSpan duration, CancellationToken interrupted)
    {
        await using Shell shell =
            new(directory, new Dictionary<string, string> { [Release.Current] = program }, interrupted);
        try
        {
            SoakRun run = new(shell);
            await run.SetUpAsync();
            return await run.LoadAsync(duration, interrupted);
        }
        catch (ViolationException error)
        {
            return [new(error.Check, Verdict.Invalid(error.Message))];
        }
    }

    private async Task SetUpAsync()
    {
        await _secrets.CreateAsync();
        _token = (await _shell.RunAsync("replication token monitor --key certs/0/token.key --ttl 3d")).Trim();
        await _east.FoundAsync("a", "b", "c");
        await _west.FoundAsync("w");
        await _east.ToolAsync($"store create {Names.Partitioned} --partitions {Names.Partitions}");
        await _east.ToolAsync($"log retention {Names.Log} --max-age 10min");
        await LinkSteps.CreateAsync(_east, _west);
        await _west.ToolAsync(
            $"link create both --store {Visitors.Shared} --source {_east.Endpoints} "
            + $"--merge {Visitors.SharedPrefix}=counter");
    }

    private async Task<IReadOnlyList<NamedVerdict>> LoadAsync(TimeSpan duration, CancellationToken interrupted)
    {
        (Sampler sampler, Failures failures) = (new(_shell.Directory), new());
        using ReplicationClient client = new(_east.ClientOptions("client"));
        SteadyLoad load = new(client);
        using CancellationTokenSource stop = new();
        Task clients = Task.WhenAll(
            load.RunAsync(failures, stop.Token),
            new Visitors(_east, [.. _east.Machines.Select(EtcdPortOf)]).RunAsync(failures, stop.Token));
        try
        {
            Stopwatch elapsed = Stopwatch.StartNew();
            using PeriodicTimer timer = new(SampleInterval);
            for (int sample = 1; sample <= 4 || elapsed.Elapsed < duration; sample++)
            {
                await timer.WaitForNextTickAsync(interrupted);
                await SampleAsync(sampler);
                load.Sample(sampler);
                await (sample % 4 == 0 ? MonitorAsync() : Task.CompletedTask);
            }

            await new Doctor(_shell, _secrets, new()).AwaitSilenceAsync(_east);
        }
        finally
        {
            await stop.CancelAsync();
            await clients;
        }

        return [new("clients", failures.Check()), .. sampler.Check(duration)];
    }

    private async Task SampleAsync(Sampler sampler)
    {
        await _east.RequireRunningAsync();
        await _west.RequireRunningAsync();
        foreach (Machine machine in Machines)
        {
            sampler.AddNode(machine, (await _shell.QueryAsync($"echo ${{pid[{machine.Name}]}}")).Output.Trim());
        }

        sampler.AddFolder(Names.Backups);
    }

    // What monitoring does, and a client that is killed while it watches.
    private async Task MonitorAsync()
    {
        await _shell.QueryAsync(_east.CommandOf("doctor --sample 1s"));
        await _shell.QueryAsync($"timeout --signal KILL 2 \"${{current[@]}}\" watch --prefix load/1 ${_east.Name}");
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Authorization = new("Bearer", _token);
        foreach (Machine machine in _east.Machines)
        {
            await File.WriteAllTextAsync(
                Path.Combine(_shell.Directory, $"{machine.Name}.metrics"),
                await http.GetStringAsync($"http://127.0.0.1:{machine.HttpPort}/metrics"));
        }
    }

    private Uri EtcdPortOf(Machine machine) => new(
        Site.Rows(File.ReadLines(Path.Combine(_shell.Directory, $"{machine.Name}.log"))
            .Single(line => line.StartsWith("{\"event\":\"etcd\"", StringComparison.Ordinal)))[0]
            .GetProperty("address").GetString()!);
}
