using Harness.Moves;
using Harness.Runs;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class MoveCheckTests
{
    // Each watcher's changes are pairs of revision and value.
    [Theory]
    [InlineData("[2,20],[3,30],[5,50]", "[2,20],[3,30],[5,50]", Validity.Valid, "")]
    [InlineData("[2,20],[3,30],[4,40],[5,50]", "[2,20],[3,30],[5,50]", Validity.Invalid, "Watcher 1 has a gap")]
    [InlineData("[3,30],[5,50]", "[3,30],[5,50]", Validity.Invalid, "never got")]
    [InlineData("[2,20],[5,50]", "[2,20],[5,50]", Validity.Invalid, "never got")]
    [InlineData("[2,20],[3,30],[5,50]", "", Validity.Invalid, "Watcher 1 never got")]
    [InlineData("[2,20],[2,20]", "", Validity.Invalid, "after revision 2")]
    [InlineData("[3,30],[2,20]", "", Validity.Invalid, "has a gap")]
    [InlineData("[2,20],[3,30],[4,30]", "", Validity.Invalid, "applied twice")]
    [InlineData("[2,20],[3,99]", "", Validity.Invalid, "never written")]
    [InlineData("[1,20]", "", Validity.Invalid, "contradicts")]
    [InlineData("[2,20],[6,60]", "", Validity.Invalid, "contradicts")]
    public void Watchers_must_deliver_every_write_once(string first, string second, Validity expected, string reason)
    {
        Verdict verdict = MoveCheck.Check(Record([first, second]));

        Assert.Contains(reason, verdict.Reason, StringComparison.Ordinal);
        Assert.Equal(expected, verdict.Validity);
    }

    [Fact]
    public void A_stale_read_is_invalid() =>
        Assert.Equal(Validity.Invalid, MoveCheck.Check(Record(["[2,20],[3,30],[5,50]"], lastRead: 20)).Validity);

    [Fact]
    public void A_run_without_a_move_is_not_valid() =>
        Assert.Equal(Validity.Unknown, MoveCheck.Check(Record(["[2,20],[3,30],[5,50]"], hasMove: false)).Validity);

    [Fact]
    public void The_workload_needs_five_nodes()
    {
        Assert.Equal(5, TestOptions.Parse(["--workload", "moves"]).Nodes);
        Assert.Throws<FormatException>(() => TestOptions.Parse(["--workload", "moves", "--nodes", "4"]));
    }

    private static History Record(string[] watchers, long lastRead = 50, bool hasMove = true)
    {
        HistoryValue key = HistoryValue.FromText("a");
        List<HistoryEvent> events = [];
        Call("write", 20, HistoryEventType.Ok);
        Call("write", 30, HistoryEventType.Info);
        Call("read", 30, HistoryEventType.Ok);
        Call("write", 40, HistoryEventType.Info);
        if (hasMove)
        {
            Note(MoveCheck.Move, 0, HistoryValue.FromList(1, 4));
        }

        Call("write", 50, HistoryEventType.Ok);
        Call("write", 60, HistoryEventType.Fail);
        Call("read", lastRead, HistoryEventType.Ok);
        foreach ((int watcher, string changes) in watchers.Index())
        {
            foreach (HistoryValue change in HistoryValue.Parse($"[{changes}]").Items)
            {
                Note(MoveCheck.Change, watcher, HistoryValue.FromList(0, change.Items[0], key, change.Items[1]));
            }

            Note(MoveCheck.End, watcher, default);
        }

        return History.FromEvents(events.Select((each, index) => each with { Index = index }));

        void Call(string f, long value, HistoryEventType outcome)
        {
            HistoryEvent call = new() { Type = HistoryEventType.Invoke, Process = events.Count, F = f, Key = key };
            events.Add(f == "read" ? call : call with { Value = value });
            events.Add(call with { Type = outcome, Value = value, Position = value / 10 });
        }

        void Note(string f, int id, HistoryValue value) => events.Add(
            new() { Type = HistoryEventType.Info, Process = HistoryValue.FromText(f), F = f, Key = id, Value = value });
    }
}
