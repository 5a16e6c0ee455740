using System.Buffers.Binary;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine.States;

namespace Replication.Tests.Backup;

/// <summary>A client reads the origin of a full copy without the engine's decoder, and both must agree.</summary>
public sealed class StoredOriginTests
{
    private static StoreHead Head => new()
    {
        Revision = 40,
        OldestRevision = 7,
        Start = new(6, new(600), 16),
        EndOffset = 37,
        ChunkBytes = 16,
        Tail = [1, 2, 3, 4, 5],
        Holds = [new(1, 8, 900)],
        Epochs = [new(11, 0, default), new(12, 30, HistoryEpoch.AfterPrefix), new(13, 50, new(700))],
    };

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void The_origin_is_that_of_the_decoded_head(bool isEdge, bool isUpgraded)
    {
        ClusterAddress address = new([new Uri("http://127.0.0.1:7001")]);
        GeoState edge = new(1, GeoRole.Standby, 3, [new("shop", 5, address, address, [.. "shop/"u8])], [])
        {
            SourceName = "shop",
        };
        StoreHead head = Head with { Geo = isEdge ? edge : GeoState.None, IsUpgraded = isUpgraded };
        CopyOrigin expected = HeadOrigin.Of(head);

        CopyOrigin read = StoredOrigin.Read(StateOf(head), "1.data");

        Assert.Equal(isEdge ? "only the prefix 'shop/'" : "all keys", read.DescribeKeys());
        Assert.Equal(expected, read with { Prefix = expected.Prefix });
    }

    [Fact]
    public void A_truncated_head_is_damage()
    {
        byte[] state = StateOf(Head);
        for (int length = 0; length < state.Length; length++)
        {
            BackupException error = Assert.Throws<BackupException>(() => StoredOrigin.Read(state[..length], "1.data"));
            Assert.Equal((BackupError.Damaged, "1.data"), (error.Error, error.File));
        }
    }

    private static byte[] StateOf(StoreHead head)
    {
        byte[] metadata = head.Encode();
        byte[] state = [.. new byte[KeyValueStateForm.HeaderBytes + sizeof(int)], .. metadata];
        BinaryPrimitives.WriteInt32LittleEndian(state.AsSpan(KeyValueStateForm.HeaderBytes), metadata.Length);
        return state;
    }
}
