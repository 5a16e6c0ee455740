using Replication.Grpc.Remote;

namespace Replication.Grpc.Tests.Remote;

public sealed class ReadBesideWorkTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_reader_goes_on_while_the_work_blocks(bool hasArrived)
    {
        TaskCompletionSource<bool> read = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource wentOn = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource<(int Thread, bool SawReader)> worked = new();
        Work work = new(() =>
        {
            read.TrySetResult(true);
            bool sawReader = SpinWait.SpinUntil(() => wentOn.Task.IsCompleted, Patience);
            worked.SetResult((Environment.CurrentManagedThreadId, sawReader));
        });
        if (hasArrived)
        {
            read.SetResult(true);
        }

        // No pool thread, which might take the work later.
        Thread reader = new(() => _ = ReadAsync());
        reader.Start();

        (int thread, bool sawReader) = await worked.Task.WaitAsync(2 * Patience);
        Assert.True(sawReader);
        Assert.Equal(!hasArrived, thread == reader.ManagedThreadId);

        async Task ReadAsync()
        {
            if (await new ReadBesideWork(new ValueTask<bool>(read.Task), work))
            {
                wentOn.SetResult();
            }
        }
    }

    private sealed class Work(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }
}
