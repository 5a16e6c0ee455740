using System.Text.Json.Nodes;
using Replication.Backup;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class BackupFloorTests : GuardedNodeTest
{
    [Fact]
    public async Task A_default_backup_is_denied_if_the_policy_hides_a_catalog_store()
    {
        Assert.True(await ReloadAsync(Policy + "  - {principals: [app], stores: [kv], allow: [read, admin]}"));
        await Cluster[1].CreateStoreAsync("billing");
        DirectoryBackupStorage storage = new(PathOf("backups"));

        await DeniedAsync(() => As("app").BackupAsync(storage), "Name the groups");

        Assert.Equal(1, (await As("app").BackupAsync(storage, new() { Groups = ["kv"] })).Number);
    }

    [Theory]
    [InlineData("root", 2)]
    [InlineData("app", null)]
    public async Task A_backup_records_the_deleted_stores_that_its_caller_may_see(string caller, int? floor)
    {
        Assert.True(await ReloadAsync(Policy + "  - {principals: [app], stores: [kv], allow: [read, admin]}"));
        await Cluster[1].CreateStoreAsync("gone");
        await Cluster[1].DeleteStoreAsync("gone");

        await As(caller).BackupAsync(new DirectoryBackupStorage(PathOf("backups")), new() { Groups = ["kv"] });

        JsonNode manifest = JsonNode.Parse(await File.ReadAllTextAsync(PathOf("backups/backup-000001.manifest.json")))!;
        Assert.Equal(floor, (int?)manifest["backup"]!["groups"]![0]!["state"]!["floors"]?["gone"]);
    }
}
