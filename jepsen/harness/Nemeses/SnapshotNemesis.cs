using System.Globalization;
using Harness.Drivers;
using Harness.Snapshots;
using KvProcesses.Workloads;

namespace Harness.Nemeses;

/// <summary>Keeps a member away until it needs a snapshot, and ends nodes twice while it takes one: the receiver, the
/// sender or all during the transfer, then the receiver or all during the installation or just after it.</summary>
/// <param name="driver">Has the cluster.</param>
/// <param name="outage">How nodes end.</param>
/// <param name="writeBallast">Writes more than a log may hold, within the time that it is given.</param>
internal sealed class SnapshotNemesis(IClusterDriver driver, IOutage outage, Func<TimeSpan, Task> writeBallast)
    : INemesis
{
    private const string Receiver = "the receiver";
    private const string Sender = "the sender";
    private const string All = "all";
    private const int InstallationMillisecondsMax = 300;
    private static readonly string[] OfTransfer = [Receiver, Sender, All];
    private static readonly string[] OfInstallation = [Receiver, All];
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan LookAgainAfter = TimeSpan.FromMilliseconds(1);
    private readonly SnapshotTraces _traces = new(driver);
    private List<SnapshotHit> _hits = [];
    private Task<bool> _story = Task.FromResult(false);

    /// <inheritdoc/>
    public string Name => $"snapshot-{outage.Name}";

    /// <inheritdoc/>
    public bool NeedsNetwork => true;

    /// <inheritdoc/>
    public string? Objection { get; private set; }

    /// <inheritdoc/>
    public IReadOnlyList<SnapshotHit> Hits => _hits;

    /// <inheritdoc/>
    public Task<string> BeginAsync(SplitMix64 random)
    {
        (Objection, _hits) = (null, []);
        int[] withData = [.. driver.Nodes.Where(node => !driver.IsWitness(node))];
        int receiver = withData[random.Next(0, withData.Length)];
        _story = RunAsync(receiver, new SplitMix64(random.Next()));
        return Task.FromResult(string.Create(CultureInfo.InvariantCulture, $"{Name}, to {receiver}"));
    }

    /// <inheritdoc/>
    public Task<bool> EndAsync() => _story;

    private async Task<bool> RunAsync(int receiver, SplitMix64 random)
    {
        await driver.KillAsync(receiver).ConfigureAwait(false);
        try
        {
            await writeBallast(Patience).ConfigureAwait(false);
        }
        finally
        {
            await driver.StartAsync(receiver).ConfigureAwait(false);
        }

        int bytes = random.Next(Ballast.StateBytes / 6, Ballast.StateBytes / 2);
        int milliseconds = random.Next(0, 2) * random.Next(0, InstallationMillisecondsMax);
        bool hadEffect = await HitAsync(
            receiver, OfTransfer[random.Next(0, OfTransfer.Length)],
            () => _traces.BytesReceivedBy(receiver) >= bytes, milliseconds: 0).ConfigureAwait(false);
        return Objection is null && await HitAsync(
            receiver, OfInstallation[random.Next(0, OfInstallation.Length)],
            () => _traces.StageOf(receiver) == SnapshotStage.Installation, milliseconds).ConfigureAwait(false)
            && await CatchesUpAsync(CancellationToken.None).ConfigureAwait(false) && hadEffect;
    }

    // A moment that was missed is no reason to spare the nodes: the hit is counted as what it was.
    private async Task<bool> HitAsync(int receiver, string victims, Func<bool> isDue, int milliseconds)
    {
        if (!await WaitAsync(isDue).ConfigureAwait(false))
        {
            return false;
        }

        await Task.Delay(milliseconds, CancellationToken.None).ConfigureAwait(false);

        // The receiver stands still from the look at its files until the hit: what is counted is what was hit.
        driver.Pause(receiver);
        bool hadEffect;
        try
        {
            int sender = _traces.SenderTo(receiver);
            SnapshotHit hit = new(victims == Sender && sender == 0 ? All : victims, _traces.StageOf(receiver));
            await outage.StrikeAsync(hit.Victims == All ? driver.Nodes : [hit.Victims == Sender ? sender : receiver])
                .ConfigureAwait(false);
            _hits.Add(hit);
        }
        finally
        {
            driver.Resume(receiver);
            hadEffect = await outage.EndAsync().ConfigureAwait(false);
        }

        return hadEffect;
    }

    // Until the moment has come, or can't come any more because all have caught up; false if neither is in time.
    private async Task<bool> WaitAsync(Func<bool> isDue)
    {
        using CancellationTokenSource isOver = new();
        Task<bool> catchingUp = CatchesUpAsync(isOver.Token);
        try
        {
            while (!catchingUp.IsCompleted)
            {
                if (isDue())
                {
                    return true;
                }

                await Task.Delay(LookAgainAfter, CancellationToken.None).ConfigureAwait(false);
            }

            return await catchingUp.ConfigureAwait(false);
        }
        finally
        {
            await isOver.CancelAsync().ConfigureAwait(false);
        }
    }

    private async Task<bool> CatchesUpAsync(CancellationToken isOver)
    {
        bool hasCaughtUp = await ClusterView.CatchesUpAsync(driver, Patience, isOver).ConfigureAwait(false);
        if (!hasCaughtUp && !isOver.IsCancellationRequested)
        {
            Objection = "A member that needed a snapshot did not catch up in time.";
        }

        return hasCaughtUp;
    }
}
