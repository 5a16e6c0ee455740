using System.Diagnostics;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>How a sleeping thread is woken.</summary>
[Trait("Size", "Large")]
public sealed class ThreadSignalTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_signal_given_before_ends_one_wait_at_once_and_no_other(bool usesEvent)
    {
        ThreadSignal signal = new(usesEvent);
        signal.Set();
        signal.Set();
        long start = Stopwatch.GetTimestamp();
        signal.Wait(Patience);
        Assert.True(Stopwatch.GetElapsedTime(start) < Patience / 2);

        TimeSpan time = TimeSpan.FromMilliseconds(1_100);
        start = Stopwatch.GetTimestamp();
        signal.Wait(time);
        Assert.True(Stopwatch.GetElapsedTime(start) > time / 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void No_signal_of_many_is_lost(bool usesEvent)
    {
        ThreadSignal signal = new(usesEvent);
        int rounds = usesEvent ? 2_000 : 50_000;
        ThreadSignal back = new(usesEvent);
        int turn = 0;
        int given = 0;
        int lost = 0;
        Thread other = new(() => Play(signal, back, mine: 1));
        other.Start();
        Play(back, signal, mine: 0);
        Assert.True(other.Join(Patience));
        Assert.Equal((2 * rounds, 0), (given, lost));

        // Each waits until it is its turn: a lost signal costs the whole wait.
        void Play(ThreadSignal own, ThreadSignal others, int mine)
        {
            for (int i = 0; i < rounds; i++)
            {
                while (Volatile.Read(ref turn) != mine)
                {
                    long start = Stopwatch.GetTimestamp();
                    own.Wait(Patience);
                    lost += Stopwatch.GetElapsedTime(start) < Patience / 2 ? 0 : 1;
                }

                given++;
                Volatile.Write(ref turn, 1 - mine);
                others.Set();
            }
        }
    }
}
