using System.IO.Compression;
using Replication.Hosting;
using Replication.Tests.Encrypting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Log;

/// <summary>The directory of a crashed node whose log tail has chained batches, one of them out of turn.</summary>
public sealed class ChainFixtureTests : IDisposable
{
    private const string Name = "audit";

    private readonly string _root = Directory.CreateTempSubdirectory("replication-chain-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("chained.zip")]
    [InlineData("10761f4c.zip")]
    [InlineData("255ae747.zip")]
    [InlineData(null)]
    public async Task Chained_batches_are_replayed_as_they_were_applied(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Log", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("CHAIN_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        PhysicalFileSystem files = new(_root);
        await using TestCluster cluster = new() { Configure = options => options.ReadTimeout = Patience };
        ReplicatedLog log = (await cluster.StartNodeAsync(1, files)).ReplicatedLog(Name);

        Assert.Equal(["1", "2", "3"], await log.ReadAsync(1).Select(record => Text(record.Value)).ToListAsync());
    }

    private async Task WriteFixtureAsync()
    {
        await using TestCluster cluster = await StartAsync(founders: [Member(1)]);
        ReplicatedLog log = (await cluster.LeaderAsync(Name)).ReplicatedLog(Name);
        await UntilAsync(() => !log.WriteBasis.IsNone);
        long session = (await log.OpenSessionAsync(TimeSpan.FromHours(1))).Id;
        foreach (long number in (long[])[1, 3, 2, 3, 2])
        {
            await log.TryAppendBatchAsync(
                [new(Bytes($"{number}"))], new() { IsChained = true }, new(session, number, 1));
        }

        InMemoryFileSystem disk = await cluster.CutPowerAsync(1);
        foreach (string path in Marker.Paths(disk).Where(each => Marker.TryRead(disk, each).Length > 0))
        {
            FileInfo file = new(Path.Combine(_root, path));
            file.Directory!.Create();
            await File.WriteAllBytesAsync(file.FullName, Marker.TryRead(disk, path));
        }
    }
}
