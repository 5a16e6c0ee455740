using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Storage.Wal;

public class RecoveredGroupTests
{
    [Theory]
    [InlineData(9, false)]
    [InlineData(10, true)]
    [InlineData(12, true)]
    [InlineData(13, false)]
    public void A_checkpoint_that_the_log_does_not_meet_is_lost_data(long checkpoint, bool fits)
    {
        RecoveredGroup group = new() { Base = Id(10) };
        for (int index = 11; index <= 12; index++)
        {
            group.Entries.Add(new RecoveredEntry(Id(index), EntryKind.Command, default, 0, default));
        }

        Exception? error = Record.Exception(() => group.CheckFits("orders", Id(checkpoint)));

        Assert.Equal(fits, error is null);
        if (!fits)
        {
            string message = Assert.IsType<StorageCorruptedException>(error).Message;
            Assert.Contains("orders", message, StringComparison.Ordinal);
        }
    }

    private static LogId Id(long index) => new(new Term(1), new LogIndex(index));
}
