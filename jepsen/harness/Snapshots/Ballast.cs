using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Harness.Drivers;
using Harness.Workloads;
using Replication;

namespace Harness.Snapshots;

/// <summary>Writes that no workload reads: more than a log may hold, so that a member that is away needs a snapshot,
/// and a state so large that its transfer takes seconds.</summary>
internal static class Ballast
{
    /// <summary>The most bytes of a log in such a run.</summary>
    public const int LogBytesMax = 1 << 20;

    /// <summary>The rate of snapshots in such a run.</summary>
    public const int SnapshotBytesPerSecondMax = 128 << 10;

    // It adds so many pieces to the state, however often it is written.
    private const int Places = 72;

    // As the name of a stock a piece must fit the first line of an HTTP request.
    private const int PieceBytes = 7000;
    private const int Pieces = LogBytesMax / PieceBytes * 5 / 4;

    // Tables are compressed, and would otherwise be sent in no time.
    private static readonly string Piece = RandomNumberGenerator.GetHexString(PieceBytes);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AgainAfter = TimeSpan.FromMilliseconds(50);

    /// <summary>Writes it, as soon as the cluster takes writes.</summary>
    /// <exception cref="TimeoutException">It didn't in time.</exception>
    public static async Task WriteAsync(IClusterDriver driver, TimeSpan patience)
    {
        ClientTargets targets = new([.. driver.Nodes.Where(driver.IsRunning)], driver);
        using ReplicationClient client = targets.Connect(CallTimeout, CallTimeout / 2);
        using ServiceClient service = new(targets.Http, preferred: 0, CallTimeout);
        RemoteKeyValueStore store = client.KeyValueStore(driver.Program.Group);
        long begun = Stopwatch.GetTimestamp();
        for (int written = 0; written < Pieces;)
        {
            string name = string.Create(CultureInfo.InvariantCulture, $"padding{written % Places}");
            if (await IsCommittedAsync(driver.Program.HasHttp ? AddAsync(service, name) : PutAsync(store, name))
                .ConfigureAwait(false))
            {
                written++;
            }
            else if (Stopwatch.GetElapsedTime(begun) < patience)
            {
                await Task.Delay(AgainAfter, CancellationToken.None).ConfigureAwait(false);
            }
            else
            {
                throw new TimeoutException($"Only {written} of {Pieces} writes of ballast were committed in time.");
            }
        }
    }

    private static async Task<WriteOutcome> PutAsync(RemoteKeyValueStore store, string name) =>
        (await store.TryPutAsync(Keys.Bytes(name), Keys.Bytes(Piece)).ConfigureAwait(false)).Outcome;

    private static async Task<WriteOutcome> AddAsync(ServiceClient service, string name) =>
        (await service.WriteAsync($"stock?name={name}{Piece}&amount=1", _ => default, CancellationToken.None)
            .ConfigureAwait(false)).Outcome;

    private static async Task<bool> IsCommittedAsync(Task<WriteOutcome> write)
    {
        try
        {
            return await write.ConfigureAwait(false) == WriteOutcome.Committed;
        }
        catch (Exception e) when (WorkloadClient.IsOfStore(e))
        {
            return false;
        }
    }
}
