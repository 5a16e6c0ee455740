using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.StateMachines;

namespace Replication.Grpc.Tests.Wire;

/// <summary>The generated parser is the oracle.</summary>
public sealed class AppendParserTests
{
    private const int MaxRecordBytes = 3000;

    private readonly Random _random = new(20270109);

    [Fact]
    public void A_batch_becomes_the_entry_that_its_parsed_records_would()
    {
        for (int i = 0; i < 200; i++)
        {
            LogAppendBatchRequest sent = DrawBatch();

            LogAppendBatchRequest parsed = AppendParser.ParseBatch(InSegments(sent.ToByteArray()));

            Assert.Equal(EntryOf(sent.Records.Select(item => item.ToLog()).ToList()), EntryOf(parsed.Encoded!));
            parsed.Decode();
            Assert.Equal(sent, parsed);
        }
    }

    [Fact]
    public void Damaged_and_reordered_requests_mean_what_they_mean_to_the_generated_parser()
    {
        int refused = 0;
        for (int i = 0; i < 2000; i++)
        {
            LogAppendBatchRequest batch = DrawBatch();
            LogAppendRequest single = new() { Group = "log", Value = DrawValue(AppendParser.MinBytes), GeoLink = "a" };
            byte[] bytes = Damage(i % 4 == 0 ? single.ToByteArray() : batch.ToByteArray());

            object? expected = Try(() => LogAppendBatchRequest.Parser.ParseFrom(bytes));
            LogAppendBatchRequest? parsed = Try(() => AppendParser.ParseBatch(InSegments(bytes)));
            parsed?.Decode();

            Assert.Equal(Normalize(expected), Normalize(parsed));
            Assert.Equal(
                Try(() => LogAppendRequest.Parser.ParseFrom(bytes)),
                Try(() => AppendParser.ParseSingle(InSegments(bytes))));
            refused += expected is null ? 1 : 0;
        }

        Assert.InRange(refused, 200, 1800);
    }

    [Theory]
    [InlineData(10_000, 1, true)]
    [InlineData(10_001, 1, false)]
    [InlineData(512, 2048, true)]
    [InlineData(513, 2048, false)]
    [InlineData(2, MaxRecordBytes, true)]
    [InlineData(2, MaxRecordBytes + 1, false)]
    public void The_limits_of_a_batch_hold(int count, int bytes, bool isValid)
    {
        LogBatchItem item = new() { Value = ByteString.CopyFrom(new byte[bytes]) };
        LogAppendBatchRequest sent = new() { Group = "events", Records = { Enumerable.Repeat(item, count) } };
        LogAppendBatchRequest parsed = AppendParser.ParseBatch(InSegments(sent.ToByteArray()));

        var records = parsed.Encoded ?? [.. parsed.Records.Select(record => record.ToLog())];
        Exception? error = Record.Exception(() => EntryOf(records));

        Assert.Equal(isValid ? null : typeof(ArgumentException), error?.GetType());
    }

    [Fact]
    public void A_second_entry_from_one_request_leaves_the_first_unchanged()
    {
        IReadOnlyList<LogMessage> records = AppendParser.ParseBatch(InSegments(DrawBatch().ToByteArray())).Encoded!;
        var first = LogBatch.ToPayload(CommandEnvelope.ForCommand(default), records, default, MaxRecordBytes);
        byte[] before = first.ToArray();

        _ = LogBatch.ToPayload(CommandEnvelope.ForCommand(new(9, 9, 9)), records, default, MaxRecordBytes);
        ((IDisposable)records).Dispose();

        Assert.True(PooledBuffer.IsPooled(first));
        Assert.Equal(before, first.ToArray());
    }

    private static byte[] EntryOf(IReadOnlyList<LogMessage> records) => StampHeader.SkipBlank(
        LogBatch.ToPayload(CommandEnvelope.ForCommand(default), records, default, MaxRecordBytes)).ToArray();

    private static T? Try<T>(Func<T> parse)
        where T : class
    {
        try
        {
            return parse();
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    // A log stores neither an empty map nor the unknown fields of one.
    private static object? Normalize(object? request)
    {
        foreach (LogBatchItem item in (request as LogAppendBatchRequest)?.Records ?? [])
        {
            item.Headers = item.ToLog().ToApi(default).Headers;
        }

        return request;
    }

    private ByteString DrawValue(int bytes)
    {
        byte[] value = new byte[bytes];
        _random.NextBytes(value);
        return ByteString.CopyFrom(value);
    }

    private LogAppendBatchRequest DrawBatch()
    {
        LogAppendBatchRequest request = new() { Group = "events", ExpectedHistoryId = _random.Next(), Chained = true };
        int maxBytes = 2 << _random.Next(11);
        for (int bytes = 0; bytes < AppendParser.MinBytes;)
        {
            LogBatchItem item = new() { Value = DrawValue(_random.Next(1, maxBytes)) };
            for (int header = _random.Next(-3, 4); header > 0; header--)
            {
                (item.Headers ??= new()).Entries[$"é{_random.Next(9)}"] = new('v', _random.Next(3));
            }

            request.Records.Add(item);
            bytes += item.CalculateSize();
        }

        return request;
    }

    private byte[] Damage(byte[] bytes)
    {
        switch (_random.Next(4))
        {
            case 0:
                return bytes[..^_random.Next(40)];
            case 1:
                return [.. bytes, .. DrawBatch().ToByteArray()];
            default:
                bytes[_random.Next(_random.Next(2) == 0 ? 16 : bytes.Length)] = (byte)_random.Next(256);
                return bytes;
        }
    }

    private ReadOnlySequence<byte> InSegments(byte[] bytes)
    {
        Pipe pipe = new(new(minimumSegmentSize: 16 << _random.Next(8), pauseWriterThreshold: 0));
        pipe.Writer.Write(bytes);
        pipe.Writer.Complete();
        Assert.True(pipe.Reader.TryRead(out ReadResult read));
        return read.Buffer;
    }
}
