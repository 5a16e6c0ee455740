namespace Replication;

/// <summary>Issues the request ids that make retries of a group's writes exactly-once. Thread-safe.</summary>
/// <remarks>Call <see cref="Complete"/> for each id. The group remembers the results of 1,024 ids from the oldest
/// incomplete one, up to about 1 MiB. Beyond that, it rejects writes with SequenceOutOfWindow.</remarks>
public sealed class ClientSession
{
    private readonly Lock _lock = new();
    private readonly HashSet<long> _completedAboveFloor = [];
    private long _next = 1;
    private long _floor = 1;

    /// <summary>Creates the handle of a session that is already open and has not written yet. Applications call
    /// <c>OpenSessionAsync</c> instead.</summary>
    /// <param name="id">The id that the group assigned.</param>
    /// <param name="timeout">The log time without a write after which it expires.</param>
    public ClientSession(long id, TimeSpan timeout)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(id);
        Id = id;
        Timeout = timeout;
    }

    /// <summary>Gets the session's id, which is unique in its group.</summary>
    public long Id { get; }

    /// <summary>Gets the log time without a write after which it expires.</summary>
    public TimeSpan Timeout { get; }

    /// <summary>Gets the id of the next write. Use it for every retry of that write, then call
    /// <see cref="Complete"/>.</summary>
    /// <returns>The request id.</returns>
    public RequestId Next()
    {
        lock (_lock)
        {
            return new RequestId(Id, _next++, _floor);
        }
    }

    /// <summary>Marks a write as finished or abandoned, so that the group can forget its result. Repeated calls have no
    /// effect.</summary>
    /// <remarks>After 1,024 later ids, an incomplete one blocks the session.</remarks>
    /// <param name="request">The request id.</param>
    /// <exception cref="ArgumentException"><see cref="Next"/> of this session did not return the id.</exception>
    public void Complete(RequestId request)
    {
        if (request.SessionId != Id)
        {
            throw new ArgumentException(
                $"The request id belongs to session {request.SessionId}, not to session {Id}.", nameof(request));
        }

        lock (_lock)
        {
            if (request.Sequence < 1 || request.Sequence >= _next)
            {
                throw new ArgumentException(
                    $"Sequence {request.Sequence} was never issued: the next is {_next}.", nameof(request));
            }

            if (request.Sequence < _floor)
            {
                return;
            }

            _completedAboveFloor.Add(request.Sequence);
            while (_completedAboveFloor.Remove(_floor))
            {
                _floor++;
            }
        }
    }
}
