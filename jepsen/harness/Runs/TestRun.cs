using Harness.Drivers;
using Harness.Histories;
using Harness.Nemeses;
using Harness.Snapshots;
using Harness.Workloads;
using KvProcesses.Workloads;
using Replication.Testing.Checkers;
using Replication.Testing.Histories;

namespace Harness.Runs;

/// <summary>One run: a cluster, clients and a nemesis for a while, then healing, last reads, and the verdict.</summary>
internal sealed class TestRun(TestOptions options, string directory, Action<string> say)
{
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(60);
    private readonly SplitMix64 _random = new(options.Seed);

    /// <summary>Runs.</summary>
    /// <param name="interrupted">Ends the run early; all that was made is still taken away.</param>
    /// <exception cref="OperationCanceledException">It was interrupted.</exception>
    public async Task<TestResult> RunAsync(CancellationToken interrupted = default)
    {
        say(options.Command);
        using Recorder recorder = new(Path.Combine(directory, "history.jsonl"));
        Observed observed = await ObserveAsync(recorder, interrupted).ConfigureAwait(false);
        IWorkload workload = observed.Workload;

        // The cluster is gone: what follows takes all of the machine.
        History history = History.FromEvents(recorder.Events());
        return new TestResult
        {
            Options = options,
            Verdicts =
            [
                .. new Judgement(options, workload)
                    .Of(history, observed.Faults, observed.Aftermath, observed.Snapshots),
                .. observed.Bulk,
            ],
            History = history,
            Faults = observed.Faults,
            Snapshots = observed.Snapshots,
            Availability = Availability.Of(
                history.Operations.Where(operation => operation.Invocation.Time < observed.LoadedUntil
                    && workload.AccessesOf(operation).Any(access => !access.IsRead)),
                observed.Faults),
        };
    }

    private async Task<Observed> ObserveAsync(Recorder recorder, CancellationToken interrupted)
    {
        await using IDeployment deployment = DeploymentTable.Make(options, directory);
        await deployment.StartAsync().ConfigureAwait(false);
        interrupted.ThrowIfCancellationRequested();
        foreach (IClusterDriver driver in deployment.Clusters)
        {
            if (!await ClusterView.SettlesAsync(driver, SettleTimeout).WaitAsync(interrupted).ConfigureAwait(false))
            {
                throw new TimeoutException($"No leader within {SettleTimeout.TotalSeconds} s.");
            }
        }

        NemesisLoop nemesis = new([.. options.Nemeses.Select(deployment.MakeNemesis)], recorder, new(_random.Next()));
        using Load load = new(options, deployment, recorder, _random);
        using BulkData? bulk = options.BulkMebibytes is { } size ? new(deployment.Clusters[0], size) : null;
        await (bulk?.FillAsync(interrupted) ?? Task.CompletedTask).ConfigureAwait(false);
        await deployment.Workload.PrepareAsync(load.Reader, interrupted).ConfigureAwait(false);
        Task loading = load.RunAsync(nemesis, interrupted);
        await Task.WhenAll(loading, bulk?.ChurnAsync(loading, (int)options.Seed) ?? loading).ConfigureAwait(false);
        interrupted.ThrowIfCancellationRequested();
        long loadedUntil = recorder.Now;
        Aftermath aftermath = await Aftermath.OfAsync(deployment, load, nemesis)
            .WaitAsync(interrupted).ConfigureAwait(false);
        SnapshotCount? snapshots = options.HasSnapshots
            ? SnapshotCount.Of(new SnapshotTraces(deployment.Clusters[0]).CountInstalled(), nemesis.Faults) : null;
        NamedVerdict[] ofBulk = bulk is null || aftermath.Recovery.Validity != Validity.Valid
            ? []
            : [new("bulk", await bulk.CheckAsync(interrupted).ConfigureAwait(false))];
        return new Observed(deployment.Workload, nemesis.Faults, aftermath, loadedUntil, snapshots, ofBulk);
    }

    private sealed record Observed(
        IWorkload Workload, IReadOnlyList<FaultRecord> Faults, Aftermath Aftermath, long LoadedUntil,
        SnapshotCount? Snapshots, NamedVerdict[] Bulk);
}
