using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

[Trait("Size", "Large")]
public sealed class InaccessibleFileTests : RepairTest
{
    private const int TooManyOpenFiles = 24;

    private volatile Exception? _cause;
    private volatile string? _onlyPath;
    private int _refusedChanges;

    [Theory]
    [InlineData(TooManyOpenFiles)]
    [InlineData(12)]
    [InlineData(unchecked((int)0x80070004))]
    [InlineData(null)]
    public async Task Reads_fail_and_checkpoints_wait_until_the_cause_ends(int? code)
    {
        await StartWithColdCacheAsync();
        _cause = code is null ? new UnauthorizedAccessException("Denied.") : new IOException("Denied.", code.Value);

        StorageFailedException error =
            await Assert.ThrowsAsync<StorageFailedException>(async () => await StoreAt(1).GetAsync(Bytes("key")));
        Assert.True(error.IsSafeToRetry);
        Assert.Contains("Denied", Node(1).Scrub.AccessProblem, StringComparison.Ordinal);
        Task written = PutAsync(1, "key", Value);
        ((HostedGroupClient)StoreAt(1).Replica.Group).RequestCheckpoint();
        await UntilAsync(() => Volatile.Read(ref _refusedChanges) > 10);
        _cause = null;

        await written;
        await CheckpointAsync(1);
        Assert.Equal((0, 0, null), (StoreAt(1).Replica.Group.Repair!.Count, Node(1).Scrub.Count, Node(1).Fault));
    }

    [Fact]
    public async Task A_stop_does_not_wait_and_a_start_fails_without_marking_anything()
    {
        IFileSystem disk = await StartWithColdCacheAsync();
        _cause = new IOException("Denied.", TooManyOpenFiles);
        ((HostedGroupClient)StoreAt(1).Replica.Group).RequestCheckpoint();
        await UntilAsync(() => Volatile.Read(ref _refusedChanges) > 1);

        await StopAsync(1);
        await Assert.ThrowsAsync<StorageFailedException>(() => RestartAsync(1, disk));

        await RestartAsync(1);
        await ServesAsync(1);
        Assert.Equal(0, StoreAt(1).Replica.Group.Repair!.Count);
    }

    [Fact]
    public async Task An_error_of_the_device_is_still_damage()
    {
        ScrubInterval = TimeSpan.Zero;
        await StartWithColdCacheAsync();

        // The same error in a background write would stop the node.
        _onlyPath = ValueFile(1);
        _cause = new IOException("Input/output error.", 5);

        await Assert.ThrowsAsync<StorageCorruptedException>(async () => await StoreAt(1).GetAsync(Bytes("key")));
    }

    private async Task<IFileSystem> StartWithColdCacheAsync()
    {
        await StartAsync(1);
        await StopAsync(1);
        InterceptingFileSystem disk = new(Disk(1), change =>
        {
            if (change.StartsWith("open", StringComparison.Ordinal) && _cause is not null)
            {
                Interlocked.Increment(ref _refusedChanges);
                Refuse(change);
            }
        })
        { OpeningExisting = Refuse };
        await RestartAsync(1, disk);
        await PutAsync(1, "other", Value);
        return disk;
    }

    private void Refuse(string path)
    {
        if (_cause is { } cause && path == (_onlyPath ?? path))
        {
            throw new StorageFailedException($"Could not open {path}.", cause);
        }
    }
}
