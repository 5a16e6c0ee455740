using Harness.Snapshots;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Hosting;

namespace Harness.Drivers;

/// <summary>Nodes as processes of this machine, wherever they are placed.</summary>
internal sealed class ProcessDriver : IClusterDriver
{
    // With the node's own default no run would be long enough for a checkpoint.
    private const string CheckpointLogBytes = "131072";

    private const string LeaseDuration = "250ms";
    private const int NeverStarted = -1;
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(30);
    private static readonly string[] ForSnapshots =
    [
        "--log-bytes-max", $"{Ballast.LogBytesMax}",
        "--snapshot-bytes-per-second-max", $"{Ballast.SnapshotBytesPerSecondMax}",

        // Snapshots include the history, which would take minutes at this rate.
        "--max-history-bytes", "64KiB",
    ];

    private readonly Guid _clusterId = Guid.NewGuid();
    private readonly ClusterSpec _spec;
    private readonly INodePlacement _placement;
    private readonly NodeProcess?[] _processes;
    private readonly Task[] _watches;
    private readonly NodeApi[] _apis;
    private readonly NodeEnds _ends = new();
    private readonly ClusterMembers _members;

    /// <summary>Creates a driver.</summary>
    /// <param name="spec">What is asked for.</param>
    /// <param name="placement">Where nodes run; the driver disposes it.</param>
    public ProcessDriver(ClusterSpec spec, INodePlacement placement)
    {
        _spec = spec;
        _placement = placement;
        Nodes = [.. Enumerable.Range(1, spec.Nodes)];
        _members = new ClusterMembers(spec, placement);
        Disks = spec.HasOwnDisks ? new NodeDisks(spec.Directory, Nodes) : null;
        _processes = new NodeProcess?[spec.Nodes + 1];
        _watches = [.. Enumerable.Repeat(Task.CompletedTask, spec.Nodes + 1)];
        _apis = [.. Nodes.Select(node => new NodeApi(node, placement.ListenOf(node), Program.Group))];
    }

    /// <inheritdoc/>
    public IReadOnlyList<int> Nodes { get; }

    /// <inheritdoc/>
    public INetworkFaults Network => _placement.Network;

    /// <inheritdoc/>
    public NodeClocks? Clocks { get; private set; }

    /// <inheritdoc/>
    public IClusterMembers Members => _members;

    /// <inheritdoc/>
    public NodeDisks? Disks { get; }

    /// <inheritdoc/>
    public NodeProgram Program => _spec.Program;

    /// <inheritdoc/>
    public bool IsWitness(int node) => _spec.IsWitness(node);

    /// <inheritdoc/>
    public Uri AddressOf(int node) => _placement.AddressOf(node);

    /// <inheritdoc/>
    public Uri HttpAddressOf(int node) => _placement.HttpAddressOf(node);

    /// <inheritdoc/>
    public string LogOf(int node) => Path.Combine(_spec.Directory, $"node{_spec.NodeOffset + node}.log");

    /// <inheritdoc/>
    public string DataOf(int node) =>
        Disks?.DataOf(node) ?? Path.Combine(_spec.Directory, $"node{_spec.NodeOffset + node}");

    /// <inheritdoc/>
    public async Task SetUpAsync()
    {
        // Disks come first: containers mount their directory.
        Disks?.SetUp();
        await _placement.SetUpAsync().ConfigureAwait(false);
        Clocks = _spec.HasFakeClocks ? new NodeClocks(_spec.Directory, _spec.Nodes, _spec.HasLeases) : null;
        await Task.WhenAll(Nodes.Select(node => InitializeAsync(node, _spec.IsLearner(node)))).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async Task StartAsync(int node)
    {
        if (_processes[node] is { } former)
        {
            await former.DisposeAsync().ConfigureAwait(false);
            _processes[node] = null;
        }

        List<string> options = ["--checkpoint-log-bytes", CheckpointLogBytes, .. _placement.Options];
        options.AddRange(Program.Options);
        options.AddRange(_spec.HasLeases ? ["--lease-duration", LeaseDuration] : []);
        options.AddRange(_spec.HasSnapshots ? ForSnapshots : []);
        bool mayWait = _spec.WaitsWhenWiped && _members.NumberOf(node) != node;
        options.AddRange(mayWait ? ["--wait-for-bootstrap", "true"] : []);

        // Our power loss doesn't empty the disk's own cache, so a direct write may outlive it without a flush: every
        // other node goes through the page cache, where a missing flush shows.
        options.AddRange(Disks is not null && node % 2 == 1 ? ["--direct-log-writes", "false"] : []);

        // strace slows flushes so much that nodes overlap them. Every other node keeps to the code for fast disks.
        options.AddRange(_spec.HasDiskErrors && node % 2 == 1 ? ["--log-flushes-max", "1"] : []);
        foreach (int peer in Nodes.Where(peer => peer != node))
        {
            string address = Text(_placement.PeerAddressOf(node, peer));
            options.AddRange(_members.AllOf(peer).SelectMany(number => new[] { "--peer", $"{number}={address}" }));
        }

        if (Program.HasHttp)
        {
            options.AddRange([Program.HttpOption, _placement.HttpListenOf(node).Authority]);
        }

        Func<string[], Task<IRunningProgram>>? launcher = _placement.LauncherOf(node);
        string[] session = launcher is null ? [SystemCommand.OwnSession] : [];
        _processes[node] = await NodeProcess.StartAsync(new NodeLaunch
        {
            NodeId = _members.NumberOf(node),
            ClusterId = _clusterId,
            DataDirectory = DataOf(node),
            LogFile = LogOf(node),
            Listen = _placement.ListenOf(node),
            Options = options,
            Launcher = launcher,
            Wrapper = [.. session, .. _placement.WrapperOf(node), .. Clocks?.WrapperOf(node) ?? []],
            Assembly = Program.Assembly,
        }).ConfigureAwait(false);
        _watches[node] = _ends.WatchAsync(node, _processes[node]!);
    }

    /// <inheritdoc/>
    public async Task<int> StopAsync(int node)
    {
        if (_processes[node] is not { } process)
        {
            return NeverStarted;
        }

        bool isAsked = process.IsRunning;
        if (isAsked)
        {
            _ends.Asked(process);
            process.Terminate();
        }

        try
        {
            int code = await process.WaitForExitAsync(StopTimeout).ConfigureAwait(false);
            if (code != 0 && isAsked)
            {
                _ends.Misbehaved($"Node {node} ended with code {code} when it was asked to stop: "
                    + string.Join(" | ", process.Log.Recent(3)));
            }

            return code;
        }
        catch (TimeoutException)
        {
            _ends.Misbehaved($"Node {node} did not stop within {StopTimeout.TotalSeconds} s.");
            process.Kill();
            return await process.WaitForExitAsync(StopTimeout).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async Task<bool> KillAsync(int node)
    {
        if (_processes[node] is not { IsRunning: true } process)
        {
            return false;
        }

        _ends.Asked(process);
        process.Kill();
        await process.WaitForExitAsync(StopTimeout).ConfigureAwait(false);
        return true;
    }

    /// <inheritdoc/>
    public bool Pause(int node)
    {
        if (_processes[node] is not { IsRunning: true } process)
        {
            return false;
        }

        process.Pause();
        return true;
    }

    /// <inheritdoc/>
    public void Resume(int node)
    {
        if (_processes[node] is { IsRunning: true } process)
        {
            process.Resume();
        }
    }

    /// <inheritdoc/>
    public async Task WipeAsync(int node)
    {
        if (IsRunning(node))
        {
            throw new InvalidOperationException($"Node {node} runs: its data can't be deleted.");
        }

        Directory.Delete(DataOf(node), recursive: true);
        _members.Renumber(node);
        if (!_spec.WaitsWhenWiped)
        {
            await InitializeAsync(node, joins: true).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public bool IsRunning(int node) => _processes[node] is { IsRunning: true };

    /// <inheritdoc/>
    public int ProcessIdOf(int node) => Running(node).ProcessId;

    /// <inheritdoc/>
    public async Task<int?> ExitCodeAsync(int node, TimeSpan patience)
    {
        try
        {
            return _processes[node] is { } process
                ? await process.WaitForExitAsync(patience).ConfigureAwait(false) : null;
        }
        catch (TimeoutException)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public void MayFail(int node, bool mayFail) => _ends.MayFail(node, mayFail);

    /// <inheritdoc/>
    public async Task<IReadOnlyList<string>> CrashesAsync()
    {
        await Task.WhenAll(Nodes.Where(node => !IsRunning(node)).Select(node => _watches[node])).ConfigureAwait(false);
        return _ends.Crashes;
    }

    /// <inheritdoc/>
    public Task<NodeView?> HealthAsync(int node) => _apis[node - 1].TryViewAsync();

    /// <inheritdoc/>
    public bool? IsDamaged(int node) =>
        DataDirectoryInspection.Read(new PhysicalFileSystem(DataOf(node))).IsDamaged;

    /// <inheritdoc/>
    public Task<DateTimeOffset?> ClockAsync(int node) =>
        Clocks?.ReadAsync(_placement.ListenOf(node)) ?? Task.FromResult<DateTimeOffset?>(null);

    public async ValueTask DisposeAsync()
    {
        try
        {
            foreach (NodeProcess process in _processes.OfType<NodeProcess>())
            {
                await process.DisposeAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            try
            {
                await _placement.DisposeAsync().ConfigureAwait(false);
            }
            finally
            {
                Clocks?.Dispose();
                Disks?.Dispose();
                Array.ForEach(_apis, api => api.Dispose());
            }
        }
    }

    private async Task InitializeAsync(int node, bool joins)
    {
        List<string> arguments =
        [
            "init", "--node-id", $"{_members.NumberOf(node)}", "--cluster-id", $"{_clusterId}",
            "--data-directory", DataOf(node), "--join", $"{joins}",
        ];

        // What nodes tell clients of each other must be what clients can use: the proxies. Learners found nothing.
        foreach (int member in Nodes.Where(member => joins || !_spec.IsLearner(member)))
        {
            string role = _spec.IsWitness(member) ? ",witness" : string.Empty;
            arguments.AddRange(["--member", $"{_members.NumberOf(member)}={Text(AddressOf(member))}{role}"]);
        }

        ProgramResult result = await KvNodeProgram.RunAsync(arguments, StopTimeout).ConfigureAwait(false);
        if (result.ExitCode != 0)
        {
            throw new InvalidOperationException(
                $"init of node {node} ended with code {result.ExitCode}: {result.Error.Trim()}");
        }
    }

    private NodeProcess Running(int node) => _processes[node] is { IsRunning: true } process
        ? process : throw new InvalidOperationException($"Node {node} does not run.");

    private static string Text(Uri address) => address.GetLeftPart(UriPartial.Authority);
}
