using Replication.Groups.Prefetching;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Prefetching;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Tests.StateMachines;
using static Replication.Kv.Machine.StoreCommandKind;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class MutatedCommandTests
{
    private static readonly long[] Extremes = [long.MinValue, -1, 0, 1, int.MaxValue, long.MaxValue];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_command_that_a_leader_accepts_never_crashes_a_replica_or_makes_it_diverge(int seed)
    {
        Random random = new(seed);
        using TestReplica steady = new(), disturbed = new();
        for (int index = 1; index <= 4000;)
        {
            byte[] payload = Mutate(NextCommand(random, HeadOf(steady) ?? new()).ToPayload(), random);
            (StoreRowSource source, List<RowHint> rows) = (new((LsmEngine)disturbed.Engine), []);
            source.List(payload, rows);
            rows.ForEach(row => source.Fetch(row));
            if (!steady.Machine.CanApply(payload))
            {
                continue;
            }

            ReadOnlyMemory<byte> command = payload.AsMemory(CommandEnvelope.Plain.Length);
            _ = (CommandCosts.AddsKeys(command, steady.Engine), steady.Machine.ReadsDisk(payload));
            TestEntry entry = TestReplica.Entry(index, 10 * index, payload);
            Assert.Equal(steady.Apply(entry).Span, disturbed.Apply(entry, publish: random.Next(4) == 0).Span);
            if (index % 400 == 0)
            {
                disturbed.Checkpoint();
                disturbed.Restart();
                Assert.Equal(steady.StateHash(), disturbed.StateHash());
                Assert.Equal(HeadOf(steady)!.Encode(), HeadOf(disturbed)!.Encode());
            }
            else if (index % 900 == 0)
            {
                disturbed.Restart();
                steady.SendTo(disturbed);
                disturbed.Install();
            }

            index++;
        }

        Assert.InRange(HeadOf(steady)!.Revision, 300, 10_000);
    }

    private static StoreHead? HeadOf(TestReplica replica) =>
        (StoreHead?)((IRevisionEngine)replica.Engine).PublishedMetadata;

    private static byte[] Mutate(byte[] payload, Random random)
    {
        // The envelope and the format byte stay as they are.
        int at = random.Next(CommandEnvelope.Plain.Length + 1, payload.Length);
        byte other = (byte)random.Next(random.Next(2) == 0 ? 16 : 256);
        return random.Next(10) switch
        {
            0 => payload[..at],
            1 => [.. payload[..at], other, .. payload[at..]],
            2 => [.. payload[..at], 0xd3, .. random.GetItems<byte>([0, 0x7f, 0xff], 8), .. payload[(at + 1)..]],
            < 7 => [.. payload[..at], other, .. payload[(at + 1)..]],
            _ => payload,
        };
    }

    private static StoreCommand NextCommand(Random random, StoreHead head)
    {
        (long lease, long revision) = (head.LastLeaseId - random.Next(3), head.Revision - random.Next(10));
        return random.Next(24) switch
        {
            0 => Numbers(head.Revision > 150 ? Upgrade : Begin, 77, random.Next(5), 64, 2000, 8000, 4000, 20),
            1 => Numbers(Retain, 500, 2000, 8000, random.Next(300, 4000), 20),
            2 => Numbers(Grant, 5000),
            3 => Numbers(KeepAlive, lease),
            4 => Numbers(Revoke, lease),
            5 => Numbers(Expire, lease, revision),
            6 => Numbers(Compact, revision),
            7 => Numbers(Hold, random.Next(3), revision, 1000),
            8 => Numbers(AdvanceLeaseClock, head.LeaseClock),
            23 => random.Next(2) == 0
                ? Numbers(AdvanceLeaseClock, head.LeaseClock, 100, 200)
                : Numbers(AdoptLeases, 0, 0, 100, lease, 5000, 100, 0),
            < 13 => new(
                random.Next(2) == 0 ? Batch : MergedPuts,
                TestReplica.Command(TestReplica.Put(Key(), "1"), TestReplica.Append(Key(), "2"))
                    .AsMemory(CommandEnvelope.Plain.Length)),
            _ => NextTransaction() with { IsTentative = random.Next(3) == 0 },
        };

        string Key() => $"{random.Next(6)}";

        StoreCommand NextTransaction() => TransactionCodec.ToCommand(
            Txn(Operation(), Operation(), Operation()).If(TxnCondition.Exists(Key())).Else(Operation()), new());

        StoreCommand Numbers(StoreCommandKind kind, params long[] numbers) => StoreCommand.Of(
            kind, [.. numbers.Select(number => random.Next(8) == 0 ? Extremes[random.Next(Extremes.Length)] : number)]);

        TxnOperation Operation() => random.Next(head.IsUpgraded ? 10 : 7) switch
        {
            0 => Put(Key(), "5", Hour),
            1 => Put(Key(), "6", leaseId: lease),
            2 => Increment(Key(), 3, Hour),
            3 => Delete(Key()),
            4 => DeleteRange(new KeyRange(Key(), "5"), 2),
            5 => GetRange(new(new KeyRange(Key(), "5")) { Reverse = random.Next(2) == 0 }),
            7 => PutUntil(Key(), "7", DateTimeOffset.UnixEpoch.AddYears(60)),
            8 => ExpireAfter(Key(), Hour),
            9 => Persist(Key()),
            _ => Get(Key()),
        };
    }
}
