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

    // By then the receiver has printed who its sender is, and has about half of the snapshot at most.
    private const int TransferMillisecondsMin = 300;
    private const int TransferMillisecondsMax = 1_800;
    private const int InstallationMillisecondsMax = 300;
    private static readonly string[] OfTransfer = [Receiver, Sender, All];
    private static readonly string[] OfInstallation = [Receiver, All];
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan LookAgainAfter = TimeSpan.FromMilliseconds(1);
    private readonly SnapshotTraces _traces = new(driver);
    private List<SnapshotHit> _hits = [];
    private int _receiver;
    private Task _moment = Task.CompletedTask;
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
    public async Task<bool> PrepareAsync(SplitMix64 random)
    {
        (Objection, _hits) = (null, []);
        int[] withData = [.. driver.Nodes.Where(node => !driver.IsWitness(node))];
        _receiver = withData[random.Next(0, withData.Length)];
        await driver.KillAsync(_receiver).ConfigureAwait(false);
        try
        {
            await writeBallast(Patience).ConfigureAwait(false);
        }
        finally
        {
            await driver.StartAsync(_receiver).ConfigureAwait(false);
        }

        await WaitForAsync(SnapshotStage.Transfer).ConfigureAwait(false);
        _moment = Task.Delay(random.Next(TransferMillisecondsMin, TransferMillisecondsMax), CancellationToken.None);
        return true;
    }

    /// <inheritdoc/>
    public Task<string> BeginAsync(SplitMix64 random)
    {
        _story = HitTwiceAsync(new SplitMix64(random.Next()));
        return Task.FromResult(string.Create(CultureInfo.InvariantCulture, $"{Name}, to {_receiver}"));
    }

    /// <inheritdoc/>
    public Task<bool> EndAsync() => _story;

    // A moment that was missed is no reason to spare the nodes: the hit is counted as what it was.
    private async Task<bool> HitTwiceAsync(SplitMix64 random)
    {
        int damage = _traces.CountDamage(_receiver);
        await _moment.ConfigureAwait(false);
        if (Objection is not null
            || !await HitAsync(OfTransfer[random.Next(0, OfTransfer.Length)]).ConfigureAwait(false)
            || !await WaitForAsync(SnapshotStage.Installation).ConfigureAwait(false))
        {
            return false;
        }

        await Task.Delay(random.Next(0, 2) * random.Next(0, InstallationMillisecondsMax), CancellationToken.None)
            .ConfigureAwait(false);
        bool hasRecovered = await HitAsync(OfInstallation[random.Next(0, OfInstallation.Length)]).ConfigureAwait(false)
            && await CatchesUpAsync(CancellationToken.None).ConfigureAwait(false);

        // The repair from a peer hides a missing flush from the clients.
        if (_traces.CountDamage(_receiver) > damage)
        {
            Objection = $"Node {_receiver} had a damaged replica after its snapshot was interrupted.";
        }

        return hasRecovered;
    }

    private async Task<bool> HitAsync(string victims)
    {
        // The receiver stands still from the look at its files until the hit: what is counted is what was hit.
        driver.Pause(_receiver);
        bool hadEffect;
        try
        {
            int sender = _traces.SenderTo(_receiver);
            SnapshotHit hit = new(victims == Sender && sender == 0 ? All : victims, _traces.StageOf(_receiver));
            await outage.StrikeAsync(hit.Victims == All ? driver.Nodes : [hit.Victims == Sender ? sender : _receiver])
                .ConfigureAwait(false);
            _hits.Add(hit);
        }
        finally
        {
            driver.Resume(_receiver);
            hadEffect = await outage.EndAsync().ConfigureAwait(false);
        }

        return hadEffect;
    }

    // Until the receiver is there, or all have caught up; false if neither is in time.
    private async Task<bool> WaitForAsync(SnapshotStage stage)
    {
        using CancellationTokenSource isOver = new();
        Task<bool> catchingUp = CatchesUpAsync(isOver.Token);
        try
        {
            while (!catchingUp.IsCompleted)
            {
                if (_traces.StageOf(_receiver) == stage)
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
