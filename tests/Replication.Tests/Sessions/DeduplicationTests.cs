using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Tests.StateMachines;
using static Replication.StateMachines.CommandResultCode;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.Sessions;

public sealed class DeduplicationTests : IDisposable
{
    private static readonly SessionLimits Limits =
        new() { MaxRecentBytes = 600, MinRecentBytes = 80, MaxResenders = 2 };

    private static readonly byte[] Increment = Command(Append("n", "+"));

    private readonly TestReplica _replica = new(limits: Limits);
    private long _sequence;

    public DeduplicationTests() =>
        Run(StoreCommand.Of(StoreCommandKind.UpgradeToRecorded, 7, 1, 64, 1000, 0, 1000, 6).ToPayload());

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Records_survive_a_checkpoint_and_a_snapshot()
    {
        WriteAttempt write = Next();
        byte[] original = Resend(write, Increment);
        _replica.Checkpoint();
        _replica.Restart();
        using TestReplica other = new(limits: Limits);
        _replica.SendTo(other);
        other.Install();

        Assert.Equal(original, OriginalOf(Run(StampHeader.Wrap(write, Increment))));
        Assert.Equal(original, OriginalOf(other.Apply(Entry(3, 1, StampHeader.Wrap(write, Increment))).ToArray()));
        Assert.Equal("+", other.Get("n"));
    }

    [Fact]
    public void Dropped_records_count_as_unwritten_while_a_restart_would_load_them()
    {
        for (int i = 0; i < 10; i++)
        {
            Run(StampHeader.Wrap(Next(), Increment));
        }

        _replica.Checkpoint();
        Assert.Equal(0, _replica.Machine.UnwrittenBytes);
        Assert.InRange(UnwrittenAfterForgetting(), 300, Limits.MaxRecentBytes);
        _replica.Restart();
        Assert.InRange(UnwrittenAfterForgetting(), 300, Limits.MaxRecentBytes);

        _replica.Checkpoint();
        Assert.Equal(0, _replica.Machine.UnwrittenBytes);
        _replica.Restart();
        Assert.Equal(0, _replica.Machine.RecentWriteBytes);

        long UnwrittenAfterForgetting()
        {
            Run(StampHeader.ForgetPayload(_replica.AppliedId.Index.Value));
            return _replica.Machine.UnwrittenBytes;
        }
    }

    [Fact]
    public void Each_merged_put_gets_its_own_result_again()
    {
        WriteAttempt[] writes = [Next(), Next(), Next(writer: 2), Next()];
        byte[] merged = Run(Merge(writes));

        Assert.All(writes, (write, part) => Assert.Equal(
            _replica.Machine.Merger!.ResultOfEach(merged, part).ToArray(), OriginalOf(Resend(write, PutOf(write)))));
    }

    [Fact]
    public void A_merged_entry_with_an_overtaken_put_executes_nothing()
    {
        WriteAttempt[] writes = [Next(), Next(), Next()];
        Resend(writes[1], PutOf(writes[1]));

        Assert.Equal([(byte)StampRefused], Run(Merge(writes)));
        Assert.Null(_replica.Get("1"));
        Assert.Equal((byte)Applied, Resend(writes[0], PutOf(writes[0]))[0]);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2000)]
    public void A_result_goes_only_to_its_principal_and_command(int valueBytes)
    {
        _replica.Machine.Deduplicator.LargeResults = new(8000);
        Run(Command(Put("secret", new('s', valueBytes))));
        (WriteAttempt write, byte[] get) = (Next(), Command(Get(KeyValueOperationKind.Get, "secret")));
        byte[] original = Run(StampHeader.Wrap(write, get));

        Assert.Equal([(byte)ResultWithheld], Resend(write with { Principal = 9 }, get));
        Assert.Equal([(byte)ResultWithheld], Resend(write, Command(Get(KeyValueOperationKind.Get, "public"))));
        Assert.Equal(original, OriginalOf(Resend(write, get)));
    }

    [Fact]
    public void A_write_whose_large_result_has_left_the_cache_does_not_execute_again()
    {
        _replica.Machine.Deduplicator.LargeResults = new(5000);
        Run(Command(Put("k", new('v', 2000))));
        byte[] command = Command(Append("n", "+"), Get(KeyValueOperationKind.Get, "k"));
        WriteAttempt[] writes = [Next(), Next(), Next()];
        Array.ForEach(writes, write => Run(StampHeader.Wrap(write, command)));

        Assert.Equal([(byte)ResultWithheld], Resend(writes[0], command));
        Assert.Equal("+++", _replica.Get("n"));
    }

    [Fact]
    public void A_resent_attempt_without_a_basis_only_fetches_a_result_of_this_history()
    {
        WriteAttempt write = Next() with { Basis = default };
        Assert.Equal([(byte)StampRefused], Resend(write, Increment));
        Assert.Equal(Run(StampHeader.Wrap(write, Increment)), OriginalOf(Resend(write, Increment)));

        Run(StoreCommand.Of(StoreCommandKind.Begin, 8, 2).ToPayload());
        Assert.Equal([(byte)StampRefused], Resend(write, Increment));
    }

    [Fact]
    public void Attempts_in_any_order_execute_once_under_evictions()
    {
        Random random = new(1);
        List<WriteAttempt> inFlight = [];
        HashSet<long> executed = [];
        HashSet<(bool, byte)> seen = [];
        for (int step = 0; step < 5000; step++)
        {
            while (inFlight.Count < 20)
            {
                WriteAttempt write = Next(random.Next(1, 5));
                inFlight.AddRange([write, .. Enumerable.Repeat(write with { IsResent = true }, random.Next(3))]);
            }

            WriteAttempt attempt = inFlight[random.Next(inFlight.Count)];
            inFlight.Remove(attempt);
            byte code = Run(StampHeader.Wrap(attempt, PutOf(attempt)))[0];
            seen.Add((attempt.IsResent, code));
            Assert.True(code != (byte)Applied || executed.Add(attempt.Sequence), $"{attempt} executed twice.");
            Assert.InRange(_replica.Machine.Deduplicator.Table.Bytes, 1, Limits.MaxRecentBytes);
            if (random.Next(50) == 0)
            {
                Run(StampHeader.ForgetPayload(_replica.AppliedId.Index.Value - 3));
            }
        }

        // Both kinds of attempt were executed, repeated and refused.
        Assert.Equal(6, seen.Count);
    }

    [Fact]
    public void The_format_is_fixed_and_damaged_bytes_are_safe_to_read()
    {
        byte[] get = Command(Get(KeyValueOperationKind.Get, "1"));
        byte[] resent = StampHeader.Wrap(Next(writer: 3) with { IsResent = true, Principal = 4, Sequence = 9 }, get);
        _sequence = 0;
        byte[][] entries = [Merge([Next(), Next(), Next(writer: 2)]), resent, resent, StampHeader.ForgetPayload(1)];
        byte[][] results = Array.ConvertAll(entries, Run);
        RecentWrites table = _replica.Machine.Deduplicator.Table;
        byte[] attachment = SessionedStateMachine.WithSessions(default, new(Limits), recent: table).ToArray();
        GoldenFile.AssertEqual(
            "Sessions", "stamps.golden.txt", entries.Concat(results).Append(attachment).Select(Convert.ToHexString));

        Random random = new(2);
        for (int i = 0; i < 2000; i++)
        {
            byte[] entry = Damage(entries[i % entries.Length]);
            if (_replica.Machine.CanApply(entry))
            {
                Assert.NotEmpty(Run(entry));
            }

            Assert.True(Record.Exception(() =>
            {
                StrictReader reader = new(Damage(attachment[1..]));
                RecentWrites read = RecentWrites.Read(ref reader, Limits);
                read.TryFind(new(1, 0, 1, 1), position: 0, out _);
                read.Enter(history: 1);
            }) is null or MessagePackSerializationException);
        }

        byte[] Damage(byte[] bytes)
        {
            byte[] copy = bytes[..(random.Next(4) == 0 ? random.Next(1, bytes.Length) : bytes.Length)];
            copy[random.Next(copy.Length)] = (byte)random.Next(256);
            return copy;
        }
    }

    private static byte[] PutOf(WriteAttempt write) => Command(Put($"{write.Sequence}", "v"));

    private static byte[] OriginalOf(byte[] result)
    {
        Assert.Equal((byte)Repeated, result[0]);
        return CommandResult.OriginalOf(new() { Result = result }).Result.ToArray();
    }

    private WriteAttempt Next(long writer = 1) => new(writer, ++_sequence, 0, _replica.Machine.WriteBasis);

    private byte[] Merge(WriteAttempt[] writes)
    {
        byte[] stamps = new byte[StampHeader.MaxBytesFor(writes.Length)];
        return _replica.Machine.Merger!.Merge(
            [.. writes.Select(PutOf)], stamps.AsSpan(0, StampHeader.Write(stamps, writes)));
    }

    private byte[] Resend(WriteAttempt write, byte[] payload) =>
        Run(StampHeader.Wrap(write with { IsResent = true }, payload));

    private byte[] Run(byte[] payload) =>
        _replica.Apply(Entry(_replica.AppliedId.Index.Value + 1, 1, payload)).ToArray();
}
