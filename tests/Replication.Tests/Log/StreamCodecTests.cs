using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.StateMachines;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Log;

public sealed class StreamCodecTests
{
    private static readonly string[] Letters = ["a", "A", "\0", "ÿ", "€", "😀", "\n"];
    private static readonly int CommandAt = CommandEnvelope.Plain.Length;

    private readonly Random _random = new(1);

    [Fact]
    public void Batches_round_trip()
    {
        for (int round = 0; round < 500; round++)
        {
            LogMessage[] records = Records();
            LogAppendCondition condition = new() { ExpectedPosition = Optional(), ExpectedHistoryId = Optional() - 1 };

            Assert.True(LogBatch.TryRead(Encode(records, condition).AsSpan(CommandAt), out LogBatch batch));

            Assert.Equal(condition, batch.Condition);
            Assert.Equal(records.Any(record => record.Headers!.Count > 0), batch.HasHeaders);
            foreach (LogMessage record in records)
            {
                Assert.True(batch.TryTake(out ReadOnlySpan<byte> stored, out int headerBytes));
                Assert.Equal(record.Value.Span, stored[headerBytes..]);
                Assert.Equal(record.Headers!.ToDictionary(), HeaderCodec.Read(stored[..headerBytes]).ToDictionary());
            }

            Assert.False(batch.TryTake(out _, out _));
        }
    }

    [Fact]
    public void Encoding_a_batch_allocates_only_its_payload()
    {
        LogMessage[] records = LogStreams.Batch(1000, header: "value");
        Encode(records);

        long before = GC.GetAllocatedBytesForCurrentThread();
        int bytes = LogBatch.ToPayload(CommandEnvelope.ForCommand(default), records, default, 1 << 20).Length;

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before - bytes, 0, 10 * records.Length);
    }

    [Fact]
    public void Other_commands_round_trip()
    {
        for (int round = 0; round < 1000; round++)
        {
            LogControl control = Control();
            Assert.Equal(control, LogControl.TryRead(control.ToPayload().AsSpan(CommandAt)));
        }
    }

    [Fact]
    public void A_damaged_command_is_applied_whole_or_not_at_all_and_the_head_round_trips()
    {
        using TestReplica replica = new(isLog: true);
        replica.Apply(1, new LogUpkeep(1, 7) { Format = GroupFormat.Upgraded }.ToPayload());
        int refused = 0;
        for (int round = 0; round < 2000; round++)
        {
            byte[] before = replica.Log!.PublishedHead!.Encode();
            byte[] payload = Damage(round % 2 == 0 ? Encode(Records()) : Control().ToPayload(), CommandAt + 2);

            bool isDone = replica.Apply(round + 1, payload).Body.Span[0] == (byte)LogStatus.Done;

            LogHead head = replica.Log.PublishedHead;
            LogHead copy = LogHead.Decode(head.Encode());
            refused += isDone ? 0 : 1;
            Assert.True(isDone || before.SequenceEqual(head.Encode()));
            Assert.Equal((head.Size, head.Settings.Retention), (copy.Size, copy.Settings.Retention));
            Assert.Equal(head.Settings.Consumers, copy.Settings.Consumers);
            LogSettings.TryDecode(Damage([.. head.Settings.Encode(), 0], 0));
        }

        Assert.InRange(refused, 500, 1900);
    }

    private static byte[] Encode(LogMessage[] records, LogAppendCondition condition = default) =>
        StampHeader.SkipBlank(LogBatch.ToPayload(CommandEnvelope.ForCommand(default), records, condition, 1 << 20))
            .ToArray();

    private byte[] Damage(byte[] bytes, int from)
    {
        bytes[_random.Next(from, bytes.Length)] = (byte)_random.Next(256);
        return _random.Next(4) == 0 ? bytes[.._random.Next(from, bytes.Length)] : bytes;
    }

    private long Number() => 1 + (_random.NextInt64(long.MaxValue - 2) >> _random.Next(64));

    private long? Optional() => _random.Next(3) == 0 ? null : Number();

    private string Text() => string.Concat(_random.GetItems(Letters, _random.Next(4)));

    private LogMessage[] Records() =>
    [
        .. Enumerable.Range(0, _random.Next(1, 5)).Select(_ => new LogMessage(
            _random.GetItems<byte>([0, 1, 255], _random.Next(1, 20)),
            Enumerable.Range(0, _random.Next(3)).ToDictionary(i => Text() + i, _ => Text()))),
    ];

    private LogStart Start() => _random.Next(4) switch
    {
        0 => LogStart.Beginning,
        1 => LogStart.End,
        2 => LogStart.At(Number()),
        _ => LogStart.AtUnixMilliseconds(_random.NextInt64(LogStart.MinUnixMilliseconds, LogStart.MaxUnixMilliseconds)),
    };

    private LogControl Control() => _random.Next(7) switch
    {
        0 => LogControl.SetRetention(
            new() { MaxAge = new TimeSpan(Number()), MaxBytes = Optional(), WaitUpToBytes = Optional() & ~1 }),
        1 => LogControl.Hold(new(Number(), Number())),
        2 => LogControl.Claim($"c{_random.Next(9)}", "größe", TimeSpan.FromSeconds(_random.Next(1, 86_401)), Start()),
        3 => LogControl.Commit(
            new("c1", Number(), Number(), default), new(Number(), Number(), new(Number())), _random.Next(2) == 0),
        4 => LogControl.Reset("c2", Start()),
        5 => LogControl.Delete("c3"),
        _ => new(LogCommandKind.Retain),
    };
}
