namespace Replication.Invoking;

/// <summary>Cancels an attempt at its call's deadline, before the timeout of the handle that runs it.</summary>
internal sealed class AttemptDeadline : IDisposable
{
    private readonly CancellationTokenSource _end;
    private readonly CancellationTokenRegistration _link;

    public AttemptDeadline(TimeSpan remaining, TimeProvider time, CancellationToken token)
    {
        _end = new(remaining, time);
        _link = token.Register(_end.Cancel);
    }

    public CancellationToken Token => _end.Token;

    public void Dispose()
    {
        _link.Dispose();
        _end.Dispose();
    }
}
