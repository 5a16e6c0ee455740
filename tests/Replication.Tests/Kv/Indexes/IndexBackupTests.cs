using System.IO.Compression;
using Replication.Tests.Backup;
using static Replication.Tests.Kv.Indexes.IndexClusterTests;
using static Replication.Tests.Kv.Indexes.IndexModel;

namespace Replication.Tests.Kv.Indexes;

[Trait("Size", "Large")]
public sealed class IndexBackupTests : BackupTestBase
{
    [Fact]
    public async Task Every_restored_point_has_the_indexes_of_its_time()
    {
        List<(long Revision, IndexDefinition[] Indexes)> points = [];
        await LoadAsync(Store, 2100);
        await Store.PutStringAsync("u/twin", User(1));
        await MarkAsync();
        await Store.DeleteAsync("u/twin");
        await Store.CreateIndexAsync(Email);
        await MarkAsync(Email);
        await Store.PutStringAsync("u/00001", User(9000));
        await BackUpAsync();

        await MarkAsync(Email);
        await Store.CreateIndexAsync(ByTeam2);
        await MarkAsync(Email, ByTeam2);
        await BackUpAsync(incremental: true);

        await MarkAsync(Email, ByTeam2);
        await Store.DropIndexAsync(ByTeam2);
        await BackUpAsync(incremental: true);
        points.Add(((await Store.ListIndexesAsync()).Position.Revision, [Email]));

        foreach ((long revision, IndexDefinition[] indexes) in points)
        {
            KeyValueStore store = (await RestoreAsync(new() { Revision = revision })).KeyValueStore("kv");
            await AssertMatchesScanAsync(store, indexes);
            Exception? error = await Record.ExceptionAsync(() => store.PutStringAsync("u/new", User(5)));
            Assert.Equal(indexes is [] ? null : "email", ((KeyValueStoreException?)error)?.IndexName);
        }

        async Task MarkAsync(params IndexDefinition[] indexes)
        {
            await AssertMatchesScanAsync(Store, indexes);
            points.Add(((await Store.PutAsync("u/00002", User(5000 + points.Count))).Revision, indexes));
        }
    }

    [Theory]
    [InlineData("format6-indexes.zip")]
    [InlineData("255ae747-indexes.zip")]
    [InlineData(null)]
    public async Task The_fixture_restores(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Backup", fixture), Folder));
        if (fixture is null && Environment.GetEnvironmentVariable("INDEX_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(Folder, path);
        }

        KeyValueStore store = (await RestoreAsync()).KeyValueStore("kv");
        await AssertMatchesScanAsync(store, [Email, ByTeam]);
        Assert.Equal(19, (await store.ReadIndexAsync(new(Email))).Count);
        await FailsAsync(StoreError.UniqueViolation, store.PutStringAsync("u/new", User(5)));
    }

    private static Task<string> FailsAsync(StoreError error, Task call) => IndexClusterTests.FailsAsync(error, call);

    private async Task WriteFixtureAsync()
    {
        await LoadAsync(Store, 20);
        await Store.CreateIndexAsync(Email);
        await BackUpAsync();
        await Store.DeleteAsync("u/00001");
        await Store.CreateIndexAsync(ByTeam);
        await BackUpAsync(incremental: true);
    }
}
