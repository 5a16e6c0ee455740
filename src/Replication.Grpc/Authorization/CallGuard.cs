using Grpc.Core;
using Replication.Access;

namespace Replication.Grpc.Authorization;

/// <summary>Ends a stream or long poll when its credentials expire or a new policy denies it. It checks before every
/// response, and once a second so that an idle call ends too. Thread-safe.</summary>
internal sealed class CallGuard : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();

    // Has no timer or link, so it needs no disposal.
    private readonly CancellationTokenSource _denied = new();
    private readonly RouteCall _call;
    private readonly RouteRules.Rule _rule;
    private readonly object? _request;
    private readonly ITimer _timer;
    private AccessPolicy? _allowedBy;

    /// <summary>Starts guarding. Without <c>allowedBy</c>, the rule runs again before the first response.</summary>
    public CallGuard(RouteCall call, RouteRules.Rule rule, object? request, AccessPolicy? allowedBy, TimeProvider time)
    {
        (_call, _rule, _request, _allowedBy) = (call, rule, request, allowedBy);
        _timer = time.CreateTimer(_ => Check(isResponding: false), null, Interval, Interval);
    }

    public CancellationToken Denied => _denied.Token;

    /// <summary>Gets why the call must end; null while it may continue.</summary>
    public Exception? Denial { get; private set; }

    public void BeforeResponse()
    {
        Check(isResponding: true);
        Denied.ThrowIfCancellationRequested();
    }

    public IServerStreamWriter<T> Wrap<T>(IServerStreamWriter<T> responses) => new Writer<T>(this, responses);

    public void Dispose() => _timer.Dispose();

    private void Check(bool isResponding)
    {
        lock (_lock)
        {
            if (Denial is not null)
            {
                return;
            }

            try
            {
                _call.Caller.RequireCurrent(_call.Operation);
                AccessPolicy policy = _call.Caller.Access.Policy;
                if (policy != _allowedBy && _allowedBy is not null && _request is Api.V1.LinkRequest)
                {
                    // The link's name may stand for other keys by now. The standby resumes on a new stream.
                    throw new RpcException(new Status(StatusCode.Unavailable, "The access policy has changed."));
                }

                if (policy != _allowedBy && (isResponding || _allowedBy is not null))
                {
                    _rule.Demand(_call, _request);
                    _allowedBy = policy;
                }
            }
            catch (Exception e)
            {
                // A check that fails for any reason ends the call.
                Denial = e;
                _ = _denied.CancelAsync();
            }
        }
    }

    private sealed class Writer<T>(CallGuard guard, IServerStreamWriter<T> inner) : IServerStreamWriter<T>
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            guard.BeforeResponse();
            await inner.WriteAsync(message, cancellationToken).ConfigureAwait(false);
        }
    }
}
