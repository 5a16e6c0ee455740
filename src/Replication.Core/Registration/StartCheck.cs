namespace Replication.Stores;

/// <summary>Asks a store or log whether something that the service has registered can work there. Thread-safe.
/// </summary>
/// <remarks>Once it has passed, it asks no more: a later change must not take every instance out of service.</remarks>
/// <param name="name">The store or log.</param>
/// <param name="turns">Its turns.</param>
/// <param name="findRefusal">Returns why it can never work, with advice, or null. It reads current data, because a
/// node that is refused for an outdated state could never catch up. It throws while it cannot tell.</param>
internal sealed class StartCheck(string name, IWorkTurns turns, Func<CancellationToken, Task<string?>> findRefusal)
{
    private readonly TaskCompletionSource _passed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile string? _refusal;
    private volatile string? _obstacle;

    /// <summary>Gets a check that passes.</summary>
    public static StartCheck None => new("", WorkTurns.Always, _ => Task.FromResult<string?>(null));

    /// <summary>Gets whether readiness also waits while the check cannot tell.</summary>
    public bool IsAwaited { get; set; }

    /// <summary>Gets whether a refusal fails the start. Otherwise it only delays readiness until it ends.</summary>
    public bool FailsStart { get; init; } = true;

    public Task Passed => _passed.Task;

    public string? Refusal => _refusal;

    public bool IsClusterStarted => turns.IsStarted;

    /// <summary>Gets whether this cluster copies the store, and so neither runs its jobs nor decides its layout.
    /// </summary>
    public bool IsStandby => turns.IsStandby(name);

    /// <summary>Gets why the service is not ready, if it is not.</summary>
    public string? Problem => Passed.IsCompleted ? null
        : _refusal ?? (IsAwaited && !IsStandby ? $"'{name}' is not available yet. {_obstacle}" : null);

    public async Task AttemptAsync(CancellationToken token)
    {
        await turns.WaitForStartAsync(token).ConfigureAwait(false);
        try
        {
            _refusal = await findRefusal(token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is AccessDeniedException or NotPrimaryException { IsFromStandby: true })
        {
            // The check may need more rights than the helper, and a standby has no active-active link.
            _refusal = null;
        }
        catch (Exception error) when (!token.IsCancellationRequested)
        {
            _obstacle = error.Message;
            return;
        }

        if (_refusal is null)
        {
            _passed.TrySetResult();
        }
    }
}
