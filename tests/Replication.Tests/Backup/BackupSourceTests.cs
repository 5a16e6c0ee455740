using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Tests.Geo;
using Replication.Tests.Geo.Merging;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class BackupSourceTests : BackupTestBase
{
    private static BackupOptions Increment => new() { Incremental = true };

    [Theory]
    [InlineData(true, "fenced")]
    [InlineData(false, "out of contact")]
    public async Task A_replaced_primary_hides_neither_the_restore_nor_the_chain(bool knowsIt, string warning)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        Assert.Empty((await east.Host.BackupAsync(Location)).Warnings);
        east.IsCutOff = true;
        await west.Links.FailoverAsync(Site.Link);
        await east.Store.PutAsync("k", "ahead");
        await east.Store.PutAsync("k", "abandoned");
        await west.Store.PutAsync("k", "current");
        await west.Host.BackupAsync(Location);
        east.IsCutOff = !knowsIt;
        await east.UntilAsync(status => !knowsIt || status.Role == GeoRole.Fenced);

        Warns($"{warning}.*Backup 2 has a later epoch", await east.Host.BackupAsync(Location));
        Warns("Backup 2 has a later epoch", await east.Host.BackupAsync(Location));

        Warns(warning, (await BackupArchive.VerifyAsync(Location))[2]);
        RestoredGroup restored = (await RestoreToAsync(new InMemoryFileSystem()))[0];
        Assert.Equal(2, restored.Backup);
        Assert.Matches("skips backup 4", restored.Warnings[0]);
        Assert.Equal(("current", "abandoned"), (await RestoredValueAsync(), await RestoredValueAsync(3)));
        await west.Store.PutAsync("k", "next");
        Assert.True((await west.Host.BackupAsync(Location, Increment)).Groups[1].IsIncremental);
        Assert.Equal("next", await RestoredValueAsync());
    }

    [Fact]
    public async Task A_standby_catches_up_or_warns()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.ReadTimeout = Wait.Patience);
        await west.FollowAsync(east);
        west.OnMessage = _ => Task.Delay(200);
        await east.Store.PutAsync("k", "shipped");
        Assert.Empty((await west.Host.BackupAsync(Location)).Warnings);
        Assert.Equal("shipped", await RestoredValueAsync());

        west.IsCutOff = true;
        await east.Store.PutAsync("k", "later");
        await east.Host.BackupAsync(Location);
        Warns("may be stale.*Backup 2 has a later state", await west.Host.BackupAsync(Location));
        Assert.Equal("later", await RestoredValueAsync());
    }

    [Fact]
    public async Task A_lagging_log_hides_nothing()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowLogAsync(east);
        west.IsCutOff = true;
        await east.AppendManyAsync(3);
        BackupOptions log = new() { Groups = [LogSites.Name] };
        await east.Host.BackupAsync(Location, log);

        Warns("may be stale.*later state", await west.Host.BackupAsync(Location, log));

        Assert.Equal(3, (await (await RestoreAsync()).ReplicatedLog(LogSites.Name).RecordsAsync()).Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_edge_and_its_primary_never_continue_each_others_chain(bool beganWithoutOrigin)
    {
        await using Sites sites = new();
        (Site primary, Site edge) = (await sites.AddAsync("east"), await sites.AddAsync("shop"));
        await edge.FollowAsync(primary, edge.From(primary) with { Prefix = TestCluster.Bytes("shop/") });
        await FullAsync(edge);
        await primary.Store.PutAsync("k", "first");
        await FailsAsync(BackupError.FullBackupRequired, "gap", primary.Host.BackupAsync(Location, Increment));
        Warns("only the prefix 'shop/'", await edge.Host.BackupAsync(Location, Increment));

        await FullAsync(primary);
        await primary.Store.PutAsync("k", "second");
        await edge.CatchUpAsync(primary);
        await FailsAsync(BackupError.FullBackupRequired, "gap", edge.Host.BackupAsync(Location, Increment));
        Warns("an edge.*Backup 3 has more keys", await FullAsync(edge));
        Assert.Equal("first", await RestoredValueAsync());
        await primary.Host.BackupAsync(Location, Increment);
        Assert.Equal("second", await RestoredValueAsync());

        Task<BackupInfo> FullAsync(Site site) =>
            CreateAsync(new AlteredSource(site.Host.BackupSource) { DropsOrigin = beganWithoutOrigin });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_former_edge_hides_no_backup_of_its_primary(bool isRestored)
    {
        await using Sites sites = new();
        (Site primary, Site edge) = (await sites.AddAsync("east"), await sites.AddAsync("shop"));
        await edge.FollowAsync(primary, edge.From(primary) with { Prefix = TestCluster.Bytes("shop/") });
        GroupHead head = edge.Store.Replica.Head!;
        BackupOptions store = new() { Groups = [TestCluster.Store] };
        await edge.Host.BackupAsync(Location, store);
        await edge.Links.DeleteAsync(Site.Link);
        ReplicaHost former = isRestored ? await RestoreAsync() : edge.Host;
        Warns(isRestored ? "^This backup is in lineage 2" : "^$", await former.BackupAsync(Location, store));
        await primary.Store.PutAsync("k", "whole");

        Assert.Empty((await primary.Host.BackupAsync(Location, store)).Warnings);
        Warns("Backup 3 has more keys", await former.BackupAsync(Location, store));

        Assert.Equal("whole", await RestoredValueAsync());
        Assert.NotEmpty(HeadOrigin.Of(head with { Geo = head.Geo with { Role = GeoRole.Fenced } }).Prefix);
    }

    [Fact]
    public async Task A_paused_active_active_link_warns()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await ActiveActiveTests.JoinAsync(west, east);
        await east.UntilAsync(status => status.Links is [{ Rpo: not null, Error: null }]);
        Assert.Empty((await east.Host.BackupAsync(Location)).Warnings);

        await east.Links.PauseAsync(east.Status.ActiveActive!.Name);

        Warns("out of contact", await east.Host.BackupAsync(Location));
    }

    [Fact]
    public async Task Groups_that_are_left_out_are_named_and_stay_restorable()
    {
        await WriteTwoBackupsAsync();
        for (int i = 0; i < 2; i++)
        {
            Warns("Backup 2 .* lacks: kv, machine", await Source.BackupAsync(Location, new() { Groups = ["log"] }));
        }

        Assert.Matches("lacks: kv", (await RestoreToAsync(new InMemoryFileSystem()))[0].Warnings[0]);
        Assert.Equal(2, (await RestoreToAsync(new InMemoryFileSystem(), new() { Groups = ["kv"] }))[0].Backup);
        Assert.Empty((await BackUpAsync()).Warnings);
    }

    [Fact]
    public async Task The_catalog_completes_the_list_of_a_lagging_node()
    {
        await Source.CreateStoreAsync("new");

        BackupInfo backup = await CreateAsync(new AlteredSource(Source.BackupSource) { Groups = ["kv"] });

        Assert.Equal(["kv", "new"], backup.Groups.Select(group => group.Name));
    }

    [Fact]
    public async Task A_default_backup_fails_if_it_cannot_cover_the_catalog()
    {
        await Source.CreateStoreAsync("elsewhere");
        await Source.RemoveGroupAsync("elsewhere");
        AlteredSource noCatalog = new(Source.BackupSource) { HasCatalogQuorum = false };

        await FailsAsync(BackupError.Unavailable, "catalog cannot be read", CreateAsync(noCatalog));

        Assert.Empty(Directory.GetFiles(Folder));
        await FailsAsync(BackupError.Unavailable, "'elsewhere' is in", CreateAsync(new(Source.BackupSource)));
        await BackupWriter.CreateAsync(noCatalog, Location, new() { Groups = ["kv"] }, TimeProvider.System, default);
    }

    private static void Warns(string pattern, BackupInfo backup) =>
        Assert.Matches(pattern, string.Join(' ', backup.Warnings));

    private Task<BackupInfo> CreateAsync(AlteredSource source) =>
        BackupWriter.CreateAsync(source, Location, new(), TimeProvider.System, default);

    private async Task<string?> RestoredValueAsync(int? backup = null) =>
        await (await RestoreAsync(new() { Backup = backup })).KeyValueStore(TestCluster.Store).GetStringAsync("k");

    private sealed class AlteredSource(IBackupSource inner) : IBackupSource
    {
        public IReadOnlyList<string>? Groups { get; init; }

        /// <summary>Gets whether it reports no origin, like a node of release 0.2.</summary>
        public bool DropsOrigin { get; init; }

        public bool HasCatalogQuorum { get; init; } = true;

        public async Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken token) =>
            Groups ?? await inner.GetGroupsAsync(token);

        public Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken token) => HasCatalogQuorum
            ? inner.GetCatalogAsync(token)
            : throw new Replication.QuorumUnavailableException("No leader.", default, default);

        public ValueTask ReleaseAsync(string store, long holdId, CancellationToken token) =>
            inner.ReleaseAsync(store, holdId, token);

        public async Task<GroupState> ExportAsync(
            ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken token)
        {
            GroupState state = await inner.ExportAsync(request, write, token);
            return DropsOrigin ? state with { Origin = null } : state;
        }
    }
}
