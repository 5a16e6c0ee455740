using Harness.Drivers;
using Harness.Histories;
using Harness.Nemeses;
using Harness.Workloads;
using KvProcesses.Workloads;

namespace Harness.Runs;

/// <summary>The clients of a run.</summary>
internal sealed class Load : IDisposable
{
    // No process number of other clients, however many operations of unknown outcome they have.
    private const int ReaderRounds = 1_000_000;
    private const int StepsPerBeat = 8;

    // A dead cluster answers at once that nobody knows: without a pause it would fill the history with that.
    private static readonly TimeSpan PauseAfterUnknown = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AfterTheLastFault = TimeSpan.FromSeconds(3);
    private readonly TestOptions _options;
    private readonly IDeployment _deployment;
    private readonly Recorder _recorder;
    private readonly int _count;
    private readonly List<Worker> _workers;
    private volatile string? _misunderstood;

    /// <summary>Creates clients; nothing is dialled yet.</summary>
    /// <param name="options">What the run was asked for.</param>
    /// <param name="deployment">Has the clusters and the workload.</param>
    /// <param name="recorder">Where their operations go.</param>
    /// <param name="random">Gives each its own.</param>
    public Load(TestOptions options, IDeployment deployment, Recorder recorder, SplitMix64 random)
    {
        _options = options;
        _deployment = deployment;
        _recorder = recorder;
        IWorkload workload = deployment.Workload;
        IClusterDriver driver = deployment.LoadedClusters[0];
        int[] probed = [.. driver.Nodes.Where(node => !driver.IsWitness(node))];
        _count = options.Clients + (workload.Probes.Count * probed.Length);
        _workers =
        [
            .. Enumerable.Range(0, options.Clients).Select(i => new Worker(Client(i, random), workload.StepAsync)),
        ];
        foreach (Func<WorkloadClient, CancellationToken, Task> probe in workload.Probes)
        {
            foreach (int node in probed)
            {
                WorkloadClient client = new(_workers.Count, _count, new([node], driver), recorder, new(random.Next()));
                _workers.Add(new Worker(client, probe));
            }
        }

        Reader = new WorkloadClient(
            _count * ReaderRounds, _count, new ClientTargets(driver.Nodes, driver), recorder, new(random.Next()));
    }

    /// <summary>Gets a client outside the load, for the initial data and the last reads.</summary>
    public WorkloadClient Reader { get; }

    /// <summary>Gets why a client gave up: an answer that is none of those that there can be; null if there was
    /// none.</summary>
    public string? Misunderstood => _misunderstood;

    /// <summary>Works until the time is over, the last fault is healed, and a little longer: it has a recovery as
    /// well.</summary>
    /// <param name="nemesis">Breaks and heals the cluster in that time.</param>
    /// <param name="time">For how long faults begin.</param>
    /// <param name="interrupted">Ends it early.</param>
    public async Task RunAsync(NemesisLoop nemesis, TimeSpan time, CancellationToken interrupted)
    {
        using CancellationTokenSource timeIsUp = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        timeIsUp.CancelAfter(time);
        using CancellationTokenSource stop = new();
        Task[] working =
        [
            new NodeWatch(_deployment.Clusters, _recorder).RunAsync(stop.Token),
            .. _workers.Select(worker => WorkAsync(worker, timeIsUp, stop.Token, interrupted)),
        ];
        await nemesis.RunAsync(timeIsUp.Token, interrupted).ConfigureAwait(false);
        await UntilAsync(Timeout.InfiniteTimeSpan, timeIsUp.Token).ConfigureAwait(false);
        if (_options.Nemeses.Count > 0)
        {
            await UntilAsync(AfterTheLastFault, interrupted).ConfigureAwait(false);
        }

        await stop.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(working).ConfigureAwait(false);
    }

    public void Dispose()
    {
        _workers.ForEach(worker => worker.Client.Dispose());
        Reader.Dispose();
    }

    // Every second client knows all nodes, the others one each: both ways to the leader are used.
    private WorkloadClient Client(int number, SplitMix64 random)
    {
        (int local, int cluster) = Math.DivRem(number, _deployment.LoadedClusters.Count);
        IClusterDriver driver = _deployment.LoadedClusters[cluster];
        int own = local / 2 % driver.Nodes.Count;
        ClientTargets targets =
            local % 2 == 0 ? new(driver.Nodes, driver) { Nearest = own } : new([driver.Nodes[own]], driver);
        return new WorkloadClient(number, _count, targets, _recorder, new(random.Next()));
    }

    private async Task WorkAsync(
        Worker worker, CancellationTokenSource timeIsUp, CancellationToken stop, CancellationToken interrupted)
    {
        try
        {
            await WorkAsync(worker, stop, interrupted).ConfigureAwait(false);
        }
        catch (Exception e) when (!interrupted.IsCancellationRequested)
        {
            // The history says what it was; with such an answer there is no going on.
            _misunderstood = $"{e.GetType().Name}: {e.Message}";
            await timeIsUp.CancelAsync().ConfigureAwait(false);
        }
        catch (Exception)
        {
            // By the interruption.
        }
    }

    // An operation that is under way in the end ends by itself, by its own time-out, or by an interruption.
    private async Task WorkAsync(Worker worker, CancellationToken stop, CancellationToken interrupted)
    {
        WorkloadClient client = worker.Client;
        while (!stop.IsCancellationRequested)
        {
            long process = client.Process;
            await worker.StepAsync(client, interrupted).ConfigureAwait(false);
            TimeSpan pause = client.Process != process ? PauseAfterUnknown : DrawPause(client.Random);
            await Task.Delay(pause, CancellationToken.None).ConfigureAwait(false);
        }
    }

    // Half of the pauses end on a beat that all clients share, so that operations overlap on a fast machine too.
    private TimeSpan DrawPause(SplitMix64 random)
    {
        double seconds = -Math.Log(1 - random.NextDouble()) * _count / _options.Rate;
        if (random.Next(0, 2) == 0)
        {
            double now = _recorder.Now / 1e9;
            double beat = (double)StepsPerBeat / _options.Rate;
            seconds = Math.Max(0, (Math.Round((now + seconds) / beat) * beat) - now);
        }

        return TimeSpan.FromSeconds(seconds);
    }

    private static Task UntilAsync(TimeSpan time, CancellationToken token) => Task.Delay(time, token).ContinueWith(
        _ => { }, CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);

    private sealed record Worker(WorkloadClient Client, Func<WorkloadClient, CancellationToken, Task> StepAsync);
}
