using Replication.Backup;
using Replication.Geo;

namespace Replication.Grpc.Tests.Continuity;

/// <summary>Two clusters with a linked store and log, a client that follows the primary, and a backup location.
/// </summary>
internal sealed class Scene : IAsyncDisposable
{
    public const string Link = "dr";
    public const string StoreName = "data";
    public const string LogName = "events";

    private readonly string _folder = Directory.CreateTempSubdirectory("replication-continuity-").FullName;
    private readonly SkippingClock _clock = new();
    private readonly GeoReplicationClient _client;

    public Scene(int nodes)
    {
        (Primary, Standby) = (new(nodes, _clock), new(1, _clock));
        _client = new(Primary.Options(), Standby.Options());
    }

    public Region Primary { get; private set; }

    public Region Standby { get; private set; }

    public IKeyValueStore Store => _client.KeyValueStore(StoreName);

    public IReplicatedLog Log => _client.ReplicatedLog(LogName);

    public DirectoryBackupStorage Backups => new(_folder);

    /// <summary>Gets the clock of lease handles, which skips time with the nodes' clocks.</summary>
    public TimeProvider Time => _clock;

    /// <summary>Gets the streams and handles that end with the scene.</summary>
    public List<IAsyncDisposable> Owned { get; } = [];

    /// <summary>Repeats a call that an election or a reconnection interrupted.</summary>
    public static Task<T> RetryAsync<T>(Func<Task<T>> call) => Wait.RetryAsync(call, IsTransient);

    public static Task RetryAsync(Func<Task> call) => Wait.RetryAsync(call, IsTransient);

    public async Task StartAsync()
    {
        await Task.WhenAll(new[] { Primary, Standby }.Select(async region =>
        {
            await region.StartAsync();
            await Task.WhenAll(
                RetryAsync(() => region.Client.CreateStoreAsync(StoreName)),
                RetryAsync(() => region.Client.CreateStoreAsync(LogName, GroupKind.ReplicatedLog)));
        }));
        await OnStandbyAsync(links => links.CreateAsync(new(Link, Primary.Address) { Target = Standby.Address }));
    }

    public Task OnStandbyAsync(Func<GroupLinks, Task> call) =>
        ForBothAsync(group => RetryAsync(() => call(Standby.Client.Links(group))));

    public Task CopyAsync() => ForBothAsync(group => Wait.UntilAsync(() => IsCopiedAsync(group)));

    public async Task<bool> IsCopiedAsync(string group)
    {
        long end = await RetryAsync(async () => group == LogName
            ? (await Log.ReadAsync(1).LastAsync()).Position
            : (await Store.GetAsync("any"u8.ToArray())).Revision);
        return await Standby.Client.Links(group).GetStatusAsync() is { Role: GeoRole.Standby, IsSeeding: false } status
            && status.Revision == end;
    }

    /// <summary>Promotes the standby, and waits until the old primary runs and knows of it.</summary>
    public async Task PromoteAsync(Func<GroupLinks, Task> promote)
    {
        await OnStandbyAsync(promote);
        (Primary, Standby) = (Standby, Primary);
        await Standby.StartAsync();
        await OnStandbyAsync(links => Wait.UntilAsync(
            async () => (await links.GetStatusAsync()).Role is GeoRole.Standby or GeoRole.Fenced));
    }

    /// <summary>Lets time pass in steps that are too short to look like a pause.</summary>
    public async Task PassAsync(TimeSpan time, Func<Task> step)
    {
        for (long start = _clock.GetTimestamp(); _clock.GetElapsedTime(start) < time;)
        {
            Skip(TimeSpan.FromMilliseconds(100));
            await step();
        }
    }

    public void Skip(TimeSpan time) => _clock.Skip(time);

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Task.WhenAll(Owned.Select(async each => await each.DisposeAsync()))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Primary.DisposeAsync();
        await Standby.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    private static bool IsTransient(Exception error) => error is QuorumUnavailableException or WriteFailedException
        or NotPrimaryException or LinkException { Error: LinkError.Unavailable };

    private static Task ForBothAsync(Func<string, Task> call) => Task.WhenAll(call(StoreName), call(LogName));
}
