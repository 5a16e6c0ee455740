using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Wire;

public sealed class TrampolineTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Fact]
    public void Work_runs_in_order_on_this_thread_when_the_outermost_scope_ends()
    {
        List<(int Work, Thread Thread)> ran = [];
        using (Trampoline.Open())
        {
            using (Trampoline.Open())
            {
                Trampoline.Schedule(_ => Trampoline.Schedule(Note, 2), null);
                Trampoline.Schedule(Note, 1);
            }

            Assert.Empty(ran);
        }

        Assert.Equal([(1, Thread.CurrentThread), (2, Thread.CurrentThread)], ran);
        Assert.False(Trampoline.IsOpen);

        void Note(object? work) => ran.Add(((int)work!, Thread.CurrentThread));
    }

    [Fact]
    public async Task Work_behind_one_that_throws_goes_to_the_pool()
    {
        TaskCompletionSource<bool> wasInScope = new();

        Assert.Throws<FormatException>(() =>
        {
            using Trampoline.Scope scope = Trampoline.Open();
            Trampoline.Schedule(_ => throw new FormatException(), null);
            Trampoline.Schedule(_ => wasInScope.SetResult(Trampoline.IsOpen), null);
        });

        Assert.False(Trampoline.IsOpen);
        Assert.False(await wasInScope.Task.WaitAsync(Patience));
    }
}
