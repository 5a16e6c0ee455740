using System.IO.Compression;
using System.Text;
using System.Text.Json;
using Replication.Cluster.Placement;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Standby;

public sealed class StandbyFormatTests : IDisposable
{
    private static readonly ClusterAddress Peer =
        new([new("http://west")], new("00000000-0000-0000-0000-000000000002"));

    private static readonly StandbyRecord Primary = new(Version: 1, Pair: 7, GeoRole.Primary, Epoch: 3)
    {
        Self = new([Member(1).Address], ClusterId),
        Peer = Peer,
        Excluded = ["audit"],
        ExclusionsVersion = 1,
    };

    private readonly string _root = Directory.CreateTempSubdirectory("replication-standby-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    /// <summary>The directory is that of a primary which was fenced in epoch 5.</summary>
    [Theory]
    [InlineData("standby.zip")]
    [InlineData("255ae747.zip")]
    [InlineData(null)]
    public async Task A_directory_with_a_standby_record_opens_in_its_role(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Standby", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("STANDBY_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        await using TestCluster cluster = NewCluster();
        ReplicaHost host = await cluster.StartNodeAsync(1);

        await Assert.ThrowsAsync<NotPrimaryException>(() => host.OpenStore(Store).PutAsync("k", "2"));
        await host.OpenLog("audit").TryAppendAsync(Bytes("excluded"));
        StandbyStatus status = await host.Standby.GetStatusAsync();
        Assert.Equal((GeoRole.Fenced, 5L, Peer.ClusterId), (status.Role, status.Epoch, status.Peer?.ClusterId));
        Assert.Equal(["audit"], status.Excluded);
        Assert.Equal("1", await host.OpenStore(Store).GetStringAsync("k", ReadConsistency.ConsistentPrefix));
        Assert.True(host.FindLinks(Store)!.Replica.State is { ClusterEpoch: 3, Source: { IsManaged: true, Id: 7 } });
    }

    [Fact]
    public void A_damaged_message_is_refused_or_can_be_acted_on()
    {
        ListedStore[] stores = [new("parts", GroupKind.KeyValueStore, Partitions: 2)];
        StandbyRecord sender = Primary with { Awaited = stores, Gaps = [new(stores[0], "why")], Epoch = 4 };
        GroupFacts facts = new(1, "parts#0/2", new(GeoRole.Primary, 1, new([new(1, 0, default)], 1, 1)));
        byte[] valid = new StandbyMessage(StandbyCall.Heartbeat)
        {
            From = Peer.ClusterId,
            Record = sender,
            Stores = stores,
            Nodes = new([.. Peer.Endpoints], []),
            Entries = [new(1, null, true, facts)],
        }.Encode();
        string json = Encoding.UTF8.GetString(valid.AsSpan(5));
        string[] values = ["null", "[]", "[null]", "{}", "-1", "99999", "\"\""];
        int[] starts = [.. Enumerable.Range(1, json.Length - 2).Where(at => json[at - 1] == '"' && json[at] == ':')];
        Random random = new(98);
        int accepted = 0;
        for (int round = 0; round < 3000; round++)
        {
            // The old value stays, under a name that nobody reads.
            int at = starts[random.Next(starts.Length)] + 1;
            byte[] body = Encoding.UTF8.GetBytes(json.Insert(at, $"{values[random.Next(values.Length)]},\"x\":"));
            byte[] bytes = [valid[0], .. BitConverter.GetBytes(body.Length), .. body];
            bytes[random.Next(bytes.Length)] ^= (byte)(round % 4 == 0 ? 1 << random.Next(8) : 0);
            StandbyMessage message;
            try
            {
                message = StandbyMessage.Decode(bytes);
            }
            catch (LinkException error)
            {
                Assert.Equal(LinkError.Invalid, error.Error);
                continue;
            }

            StandbyRecord next = StandbyRules.Observe(Primary, message, ClusterId);
            ClusterFacts other = new(message.Stores ?? [], ClusterFacts.None.Resolve(message.Entries ?? []));
            Assert.True(next.ToRole().Epoch >= Primary.Epoch);
            Assert.NotNull(Coverage.Describe(next, ClusterFacts.None, other, message.Record?.Gaps ?? []));
            accepted++;
        }

        Assert.InRange(accepted, 100, 2900);
    }

    private TestCluster NewCluster() => new([Member(1)]) { NewDisk = _ => new PhysicalFileSystem(_root) };

    private async Task WriteFixtureAsync()
    {
        await using TestCluster cluster = await NewCluster().StartAllAsync();
        ReplicaHost host = cluster[1];
        await host.OpenStore(Store).PutAsync("k", "1");
        await SetAsync(Primary, GeoRole.Primary);
        await SetAsync(StandbyRules.Fence(Primary, epoch: 5) with { Version = 2 }, GeoRole.Fenced);

        async Task SetAsync(StandbyRecord record, GeoRole role)
        {
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(record, StandbyJson.Default.StandbyRecord);
            await Wait.UntilAsync(() => host.Placement.ProposeAsync(new SetStandby(record.Version, json), default));
            await Wait.UntilAsync(
                () => host.FindLinks(Store)!.Replica.State is { ClusterEpoch: > 0 } state && state.Role == role);
        }
    }
}
