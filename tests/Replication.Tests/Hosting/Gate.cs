namespace Replication.Tests.Hosting;

/// <summary>Blocks the threads that pass it until it is disposed.</summary>
internal sealed class Gate : IDisposable
{
    private readonly TaskCompletionSource _entered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _opened = new();

    public Task Entered => _entered.Task.WaitAsync(Wait.Patience);

    public void Pass()
    {
        _entered.TrySetResult();
        _opened.Task.Wait();
    }

    public void Dispose() => _opened.TrySetResult();
}
