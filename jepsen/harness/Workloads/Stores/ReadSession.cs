using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>A session token that several clients share, like a user's requests behind a load balancer. Thread-safe.
/// </summary>
internal sealed class ReadSession(HistoryValue id)
{
    private readonly Lock _gate = new();
    private volatile SessionToken _token = SessionToken.Empty;

    public HistoryValue Id => id;

    /// <summary>Gets the token. Read it after recording the invocation.</summary>
    public SessionToken Token => _token;

    /// <summary>Merges the token of a result. Call it before recording the completion.</summary>
    public void Merge(SessionToken token)
    {
        lock (_gate)
        {
            _token = _token.Merge(token);
        }
    }
}
