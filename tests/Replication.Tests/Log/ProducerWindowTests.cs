using Replication.Log.Producing;
using Replication.StateMachines;

namespace Replication.Tests.Log;

public sealed class ProducerWindowTests
{
    private const int BatchBytes = 1 << 20;

    [Theory]
    [InlineData(true, 1, 8)]
    [InlineData(true, 1_000, 1)]
    [InlineData(false, 1, 1)]
    public void Only_quick_commits_of_a_log_with_chains_widen_the_window(bool chains, int milliseconds, int expected)
    {
        ProducerState state = new(TimeSpan.FromHours(1));
        state.OnHistory(1);
        state.OnSession(1);
        (TimeSpan now, int most) = (default, 0);
        for (int batch = 0; batch < 50; batch++)
        {
            state.Begin(now, BatchBytes);
            while (state.RoomAt(now) >= BatchBytes)
            {
                state.SendEarly(now, BatchBytes);
            }

            most = Math.Max(most, 1 + state.EarlyCount);
            now += TimeSpan.FromMilliseconds(milliseconds);
            state.OnAppended(new() { Outcome = WriteOutcome.Committed, IsChained = chains }, now);
        }

        Assert.Equal(expected, most);
    }

    [Theory]
    [InlineData(0, 8)]
    [InlineData(80, 8)]
    [InlineData(250, 3)]
    [InlineData(700, 2)]
    public void The_first_full_batch_widens_the_window_by_its_speed(int milliseconds, int batches)
    {
        SendWindow window = new();

        window.OnCommitted(BatchBytes, BatchBytes, default, TimeSpan.FromMilliseconds(milliseconds));

        Assert.Equal(0, window.RoomBeside(batches * BatchBytes));
    }

    [Fact]
    public void A_chained_command_has_fixed_bytes()
    {
        CommandEnvelope envelope = CommandEnvelope.ForCommand(new(7, 3, 2)) with { IsChained = true };
        byte[] stored = [5, 10, 7, 3, 2, 42];

        Assert.Equal(stored, envelope.ToPayload([42]));
        Assert.True(CommandEnvelope.TryRead(stored, out CommandEnvelope read, out _));
        Assert.Equal(envelope, read);
        stored[0] = CommandEnvelope.Format;
        Assert.False(CommandEnvelope.TryRead(stored, out _, out _));
    }
}
