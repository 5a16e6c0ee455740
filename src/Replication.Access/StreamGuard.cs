namespace Replication.Access;

/// <summary>Repeats a stream's check when the policy changes, and cancels the stream if it fails.</summary>
internal sealed class StreamGuard : IDisposable
{
    private readonly Lock _lock = new();
    private readonly AccessController _access;
    private readonly Action _demand;
    private readonly CancellationTokenSource _stop;
    private volatile AccessPolicy _checked;
    private volatile Exception? _denial;
    private bool _isDisposed;

    public StreamGuard(AccessController access, Action demand, CancellationToken cancellationToken)
    {
        (_access, _demand, _checked) = (access, demand, access.Policy);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        access.Changed += Recheck;
    }

    public CancellationToken Token => _stop.Token;

    public async ValueTask<bool> MoveNextAsync<T>(IAsyncEnumerator<T> items)
    {
        try
        {
            bool hasNext = await items.MoveNextAsync().ConfigureAwait(false);

            // The event may not have reached this stream yet.
            if (_checked != _access.Policy)
            {
                Recheck(null, EventArgs.Empty);
            }

            return _denial is null ? hasNext : throw _denial;
        }
        catch (OperationCanceledException) when (_denial is not null)
        {
            throw _denial;
        }
    }

    public void Dispose()
    {
        _access.Changed -= Recheck;
        lock (_lock)
        {
            _isDisposed = true;
            _stop.Dispose();
        }
    }

    private void Recheck(object? sender, EventArgs e)
    {
        lock (_lock)
        {
            AccessPolicy policy = _access.Policy;
            if (_isDisposed || _denial is not null || _checked == policy)
            {
                return;
            }

            try
            {
                _demand();
                _checked = policy;
            }
            catch (Exception denial)
            {
                // A check that fails for another reason also ends this stream, and does not disturb the reload.
                _denial = denial;
                _ = _stop.CancelAsync();
            }
        }
    }
}
