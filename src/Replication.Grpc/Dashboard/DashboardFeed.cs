using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Groups.Resources;

namespace Replication.Grpc.Dashboard;

/// <summary>Records a server's events all the time, and surveys the cluster while somebody watches. All viewers share
/// each survey, and get the part that they may see. Thread-safe.</summary>
internal sealed partial class DashboardFeed : IAsyncDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private const int MaxResponses = 8;
    private const int MaxWaiting = 256;

    private readonly Lock _lock = new();
    private readonly MemoryLane _responses = new(MaxResponses, MaxWaiting);

    // Has no timer or link, so it needs no disposal.
    private readonly CancellationTokenSource _stop = new();
    private readonly EventLog _events = new();
    private readonly RequestHistory _requests = new();
    private readonly IDashboardSource _source;
    private readonly SourceMonitor _federation;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Task _observing;
    private Task<DashboardState>? _survey;
    private long _surveyedAt;

    public DashboardFeed(IDashboardSource source, TimeProvider time, ILogger logger)
    {
        (_source, _time, _logger, _federation) = (source, time, logger, new(time));
        _observing = Task.Run(ObserveAsync);
    }

    private long Now => _time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Sends the state to a viewer. Each response holds a copy of it, so only a few run at once.</summary>
    /// <exception cref="RequestMemoryException">Too many viewers wait.</exception>
    public async Task ServeAsync(HttpContext http, Func<DashboardState, Task> send)
    {
        await _responses.TakeAsync(1, http.RequestAborted).ConfigureAwait(false);
        try
        {
            await send(await ReadAsync(http).ConfigureAwait(false)).ConfigureAwait(false);
        }
        finally
        {
            _responses.Add(-1);
        }
    }

    /// <summary>Gets the state for the sender of a request.</summary>
    /// <exception cref="OperationCanceledException">The request was aborted, or the server is stopping.</exception>
    public async Task<DashboardState> ReadAsync(HttpContext http)
    {
        Viewer viewer = await _source.AdmitAsync(http).ConfigureAwait(false);
        DashboardState state = await SharedSurvey().WaitAsync(http.RequestAborted).ConfigureAwait(false);
        GroupView[] groups = [.. state.Groups.Where(group => viewer.Sees(group.Name))];
        HashSet<int> members = [.. groups.SelectMany(group => group.Replicas).Select(replica => replica.Node)];
        bool isAdmin = viewer.Administers(_source.AdminScope);
        return state with
        {
            Viewer = viewer.Name,
            Groups = groups,

            // The error of a failed node may name any of its groups.
            Nodes =
            [
                .. state.Nodes.Where(node => node.IsSelf || members.Contains(node.Id) || node.Placement is not null)
                    .Select(node => isAdmin ? node : node with { Error = null }),
            ],
            Links = [.. state.Links.Where(link => viewer.Sees(link.Group))],
            Consumers = [.. state.Consumers.Where(consumer => viewer.Sees(consumer.Group))],
            Work = state.Work.For(viewer),
            Standby = state.Standby?.Where(viewer.Sees, showsProblems: isAdmin),
            Backup = isAdmin || state.Backup is null ? state.Backup : state.Backup with { Error = null },
            Sources = isAdmin ? state.Sources : [],
            Samples = _requests.Read(name => state.IsGateway || viewer.Sees(name)),
            Events = _events.Read(viewer).ConvertAll(
                item => item.Groups is [AccessPolicy.AllStores] ? item with { Groups = [], GroupCount = 0 } : item),
        };
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        Task running;
        lock (_lock)
        {
            running = Task.WhenAll(_observing, _survey ?? Task.CompletedTask);
        }

        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _federation.Dispose();
    }

    [LoggerMessage(5100, LogLevel.Warning, "The dashboard cannot read this server's state, and may miss events.")]
    private static partial void LogObservationFailed(ILogger logger, Exception error);

    private Task<DashboardState> SharedSurvey()
    {
        lock (_lock)
        {
            _stop.Token.ThrowIfCancellationRequested();
            return _survey is null || (_survey.IsCompleted && _time.GetElapsedTime(_surveyedAt) >= Interval)
                ? _survey = Task.Run(SurveyAsync)
                : _survey;
        }
    }

    private async Task<DashboardState> SurveyAsync()
    {
        try
        {
            var (state, requests) = await _source.SurveyAsync(_stop.Token).ConfigureAwait(false);
            long now = Now;
            _requests.Add(now, requests);
            return state with { Time = now, Sources = _federation.Survey(now) };
        }
        finally
        {
            _surveyedAt = _time.GetTimestamp();
        }
    }

    private async Task ObserveAsync()
    {
        using PeriodicTimer timer = new(Interval, _time);
        bool hasFailed = false;
        do
        {
            try
            {
                _events.Observe(Now, _source.Observe().Concat(SourceMonitor.Observe(_source.AdminScope)));
                hasFailed = false;
            }
            catch (Exception e)
            {
                if (!hasFailed && !_stop.IsCancellationRequested)
                {
                    LogObservationFailed(_logger, e);
                }

                hasFailed = true;
            }
        }
        while (await timer.WaitForNextTickAsync(_stop.Token).ConfigureAwait(false));
    }
}
