using Replication.Kv;
using Replication.Tests.Backup;
using static Replication.Tests.Kv.Indexes.IndexClusterTests;
using static Replication.Tests.Kv.Indexes.IndexModel;

namespace Replication.Tests.Kv.Indexes;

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
        await Store.CreateIndexAsync(ByTeam);
        await MarkAsync(Email, ByTeam);
        await BackUpAsync(incremental: true);

        await MarkAsync(Email, ByTeam);
        await Store.DropIndexAsync(ByTeam);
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
}
