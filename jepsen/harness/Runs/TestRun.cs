using System.Diagnostics;
using Harness.Drivers;
using Harness.Histories;
using Harness.Nemeses;
using Harness.Snapshots;
using Harness.Workloads;
using KvProcesses.Workloads;
using Replication.Testing.Checkers;

namespace Harness.Runs;

/// <summary>One run: a cluster, clients and a nemesis for a while, then healing, last reads, and the verdict.</summary>
/// <remarks>While too little has happened, further rounds on the same cluster extend the same history.</remarks>
internal sealed class TestRun(TestOptions options, string directory, Action<string> say)
{
    private const int MaxExtraRoundSeconds = 10;
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(60);
    private readonly SplitMix64 _random = new(options.Seed);
    private readonly Stopwatch _extraTime = new();

    /// <summary>Runs.</summary>
    /// <param name="interrupted">Ends the run early; all that was made is still taken away.</param>
    /// <exception cref="OperationCanceledException">It was interrupted.</exception>
    public async Task<TestResult> RunAsync(CancellationToken interrupted = default)
    {
        say(options.Command);
        if (SequenceWorkload.Find(options.Workload) is { } sequence)
        {
            return await sequence.Create(options, directory, say).RunAsync(interrupted).ConfigureAwait(false);
        }

        using Recorder recorder = new(Path.Combine(directory, "history.jsonl"));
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
        return await RunRoundsAsync(new Parts(deployment, recorder, nemesis, load, bulk), interrupted)
            .ConfigureAwait(false);
    }

    private async Task<TestResult> RunRoundsAsync(Parts run, CancellationToken interrupted)
    {
        IWorkload workload = run.Deployment.Workload;
        Judgement judgement = new(options, workload);
        for (int seconds = options.Seconds; ; seconds = Math.Min(seconds, MaxExtraRoundSeconds))
        {
            Task loading = run.Load.RunAsync(run.Nemesis, TimeSpan.FromSeconds(seconds), interrupted);
            await Task.WhenAll(loading, run.Bulk?.ChurnAsync(loading, (int)options.Seed) ?? loading)
                .ConfigureAwait(false);
            interrupted.ThrowIfCancellationRequested();
            _extraTime.Start();

            string? lack = workload.CanResume ? null
                : ReasonToGoOn(run, judgement.Guards(run.HistorySoFar(), run.Nemesis.Faults, CountSnapshots(run)));
            if (lack is null)
            {
                TestResult result = await JudgeAsync(run, judgement, interrupted).ConfigureAwait(false);
                lack = workload.CanResume ? ReasonToGoOn(run, result.Verdicts) : null;
                if (lack is null)
                {
                    return result;
                }
            }

            say($"Running another round. {lack}");
        }
    }

    // Null if the run is decided or out of time, or if another round could not change its verdict.
    private string? ReasonToGoOn(Parts run, IReadOnlyList<NamedVerdict> verdicts)
    {
        if (_extraTime.Elapsed.TotalSeconds >= DeploymentTable.ExtraSecondsOf(options)
            || run.Nemesis is not { Failure: null, Refusal: null, Objections: [] }
            || run.Load.Misunderstood is not null
            || verdicts.Any(named => named.Verdict.Validity == Validity.Invalid))
        {
            return null;
        }

        if (options.UntilInvalid)
        {
            return "No check has failed yet.";
        }

        NamedVerdict? unknown = verdicts.FirstOrDefault(named => named.Verdict.Validity == Validity.Unknown);
        return unknown is not null && run.Nemesis.Faults.All(fault => fault.HadEffect)
            ? $"{unknown.Check}: {unknown.Verdict.Reason}" : null;
    }

    private async Task<TestResult> JudgeAsync(Parts run, Judgement judgement, CancellationToken interrupted)
    {
        long loadedUntil = run.Recorder.Now;
        Aftermath aftermath = await Aftermath.OfAsync(run.Deployment, run.Load, run.Nemesis)
            .WaitAsync(interrupted).ConfigureAwait(false);
        SnapshotCount? snapshots = CountSnapshots(run);
        NamedVerdict[] ofBulk = run.Bulk is null || aftermath.Recovery.Validity != Validity.Valid
            ? []
            : [new("bulk", await run.Bulk.CheckAsync(interrupted).ConfigureAwait(false))];
        History history = run.HistorySoFar();
        return new TestResult
        {
            Options = options,
            Verdicts = [.. judgement.Of(history, run.Nemesis.Faults, aftermath, snapshots), .. ofBulk],
            History = history,
            Faults = run.Nemesis.Faults,
            Snapshots = snapshots,
            Availability = Availability.Of(
                history.Operations.Where(operation => operation.Invocation.Time < loadedUntil
                    && run.Deployment.Workload.AccessesOf(operation).Any(access => !access.IsRead)),
                run.Nemesis.Faults),
        };
    }

    private SnapshotCount? CountSnapshots(Parts run) => options.HasSnapshots
        ? SnapshotCount.Of(new SnapshotTraces(run.Deployment.Clusters[0]).CountInstalled(), run.Nemesis.Faults) : null;

    private sealed record Parts(
        IDeployment Deployment, Recorder Recorder, NemesisLoop Nemesis, Load Load, BulkData? Bulk)
    {
        public History HistorySoFar() => History.FromEvents(Recorder.Events());
    }
}
