using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Tests.StateMachines;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

public sealed class TimedTickTests : IDisposable
{
    // The voters' time is far from log time, as under a leader whose clock is wrong.
    private const long Noon = 1_800_000_000_000;
    private const long Minute = 60_000;

    private readonly TestReplica _replica = new();

    private IRevisionEngine Engine => (IRevisionEngine)_replica.Engine;

    private StoreHead Head => (StoreHead)Engine.PublishedMetadata!;

    private long LogTime => Engine.PublishedTimestamp.UnixMilliseconds;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Keys_from_before_the_gate_count_downtime_only_after_it()
    {
        Start(StoreCommandKind.BeginSegment);
        Tick(Noon);
        Tick(Noon + (10 * Minute));
        Assert.Equal((0, null), (Head.LeaseClock, Head.Anchor));

        Begin(StoreCommandKind.UpgradeToGuarded);
        Tick(Noon + (10 * Minute));
        _replica.Checkpoint();
        _replica.Restart();
        Tick(Noon + (30 * Minute));

        Assert.Equal((60, 40), MinutesLeft());
    }

    [Fact]
    public void A_key_counts_no_time_from_before_it_was_written()
    {
        Start(StoreCommandKind.UpgradeToGuarded);
        Tick(Noon);

        // Log time may have run at half speed, so this can be ten minutes later.
        Apply(StoreCommand.Of(StoreCommandKind.KeepAlive, 2), after: 5 * Minute);
        Tick(Noon + (30 * Minute));

        Assert.Equal((60, 40), MinutesLeft());
    }

    [Fact]
    public void A_tick_that_waited_through_an_outage_leaves_it_to_the_next()
    {
        Start(StoreCommandKind.UpgradeToGuarded);
        Tick(Noon);
        Tick(Noon + 1000, delay: 20 * Minute);
        Tick(Noon + (20 * Minute));

        Assert.Equal((60, 40), MinutesLeft());
    }

    [Fact]
    public void A_tick_without_the_time_is_not_counted_again_as_downtime()
    {
        Start(StoreCommandKind.UpgradeToGuarded);
        Tick(Noon);
        Apply(StoreCommand.Of(StoreCommandKind.AdvanceLeaseClock, Head.LeaseClock, 1, 5000));
        Tick(Noon + (20 * Minute));

        Assert.Equal((60, 60), MinutesLeft());
    }

    [Fact]
    public void The_stored_form_is_fixed()
    {
        TimedTick tick = new(1, 2, 3, new(4, 5, 6), 7, 8, IsAlone: true);
        TimeAnchor anchor = new(1, 2, 3, 4, 5) { DueAt = 6, IsAgreed = true, SparesRenewed = true };
        byte[] head = new StoreHead { ChunkBytes = 16, IsUpgraded = true, Anchor = anchor }.Encode();

        Assert.EndsWith(
            "071300000000" + "99010203040506070801",
            Convert.ToHexString(StoreCommand.Of(StoreCommandKind.TimedTick, tick.ToNumbers()).ToPayload()),
            StringComparison.Ordinal);
        Assert.EndsWith("980B01020304050603", Convert.ToHexString(head), StringComparison.Ordinal);
        Assert.Equal(anchor, StoreHead.Decode(head).Anchor);
    }

    // Lease 1 is shared, and lease 2 is a key's own.
    private void Start(StoreCommandKind format)
    {
        Begin(format);
        Apply(StoreCommand.Of(StoreCommandKind.Grant, 60 * Minute));
        Apply(TransactionCodec.ToCommand(Txn(Put("own", "", Hour)), new()));
    }

    private void Begin(StoreCommandKind format) =>
        Apply(StoreCommand.Of(format, 77, 1, 64, 20_000, 80_000, 40_000, 20));

    private void Tick(long time, long delay = 1)
    {
        TimedTick tick = new(Head.LeaseClock, 1, 5000, new(time, time, LogTime), 2000, DriftPpm: 0, IsAlone: false);
        Apply(StoreCommand.Of(StoreCommandKind.TimedTick, tick.ToNumbers()), delay);
    }

    private void Apply(StoreCommand command, long after = 1) => _replica.Apply(LogTime + after, command.ToPayload());

    private (long Shared, long Own) MinutesLeft()
    {
        return (Of(1), Of(2));

        long Of(long id) => (long)Math.Round(
            (LeaseRow.Of(Engine.Row(SystemTable.Leases, id)!.Value).ExpiresAt - Head.LeaseClock) / (double)Minute);
    }
}
