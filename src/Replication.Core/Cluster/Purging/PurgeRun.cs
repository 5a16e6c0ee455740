using Replication.Hosting;

namespace Replication.Cluster.Purging;

/// <summary>The caller's side of a purge: repeats rounds until all nodes are done, or nothing advances.</summary>
/// <param name="serve">Has any node serve a round.</param>
/// <param name="time">The clock.</param>
internal sealed class PurgeRun(Func<PurgeMessage, CancellationToken, Task<PurgeMessage>> serve, TimeProvider time)
{
    private const int MaxNames = 64;

    // Open watches and transactions may be a moment behind a target.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(100);

    private readonly HashSet<(string Store, PurgeNote Note)> _seen = [];
    private readonly List<(string Store, PurgeNote Note)> _final = [];
    private (string Store, PurgeNote Note)[] _open = [];
    private PurgeMessage[] _states = [];
    private long _advancedAt;

    private int TargetCount => _states.Sum(state => state.Targets.Length + state.StandbyTargets.Length);

    private bool NeedsConsent => Array.Exists(_open, each => each.Note.State == NoteState.NeedsConsent);

    private bool IsHeld => Array.Exists(_open, each => each.Note.Kind == RemainingCopyKind.Hold);

    private PurgeResult Result =>
        new([.. _open.Concat(_final).Select(each => new RemainingCopy(each.Store, each.Note.Kind, each.Note.Text))]);

    public async Task<PurgeResult> RunAsync(
        IReadOnlyCollection<string> names, PurgeOptions? options, IProgress<PurgeResult>? progress,
        CancellationToken token)
    {
        options ??= new();
        Check(names, options);
        (PurgeStep step, TimeSpan patience) =
            (options.EndHolds ? PurgeStep.EndHolds : PurgeStep.Purge, options.StallTimeout);
        _states = [.. names.Distinct().Select(name => new PurgeMessage(name))];
        long startedAt = time.GetTimestamp();
        await RunRoundAsync(PurgeStep.Survey, token).ConfigureAwait(false);

        // A node that is done may still receive the old files of another, so that takes two rounds to rule out.
        for (int targets = 0, cleanRounds = 0; cleanRounds < 2 && !options.DryRun;)
        {
            if (NeedsConsent && step == PurgeStep.Purge)
            {
                break;
            }

            if (_open is not [] && time.GetElapsedTime(_advancedAt) > patience)
            {
                if (step != PurgeStep.EndHolds || !IsHeld)
                {
                    break;
                }

                step = PurgeStep.EndAllHolds;
            }

            long pause = Math.Clamp(time.GetElapsedTime(startedAt).Ticks / 20, MinPause.Ticks, Grace.Ticks);
            await Task.Delay(TargetCount > targets ? Grace : new(pause), time, token).ConfigureAwait(false);
            targets = TargetCount;
            await RunRoundAsync(step, token).ConfigureAwait(false);
            cleanRounds = _open is [] ? cleanRounds + 1 : 0;
            progress?.Report(Result);
        }

        return Result;
    }

    private static void Check(IReadOnlyCollection<string> names, PurgeOptions options)
    {
        ArgumentNullException.ThrowIfNull(names);
        string? problem = names.Count is 0 or > MaxNames ? $"Name 1 to {MaxNames} stores or logs, not {names.Count}."
            : names.Any(name => name is not { Length: > 0 and <= 128 }) ? "A name must have 1 to 128 characters."
            : null;
        if (problem is not null)
        {
            throw new ArgumentException(problem, nameof(names));
        }

        if (options.StallTimeout <= TimeSpan.Zero)
        {
            throw new ArgumentException(
                $"StallTimeout is {options.StallTimeout}; it must be positive.", nameof(options));
        }
    }

    private async Task RunRoundAsync(PurgeStep step, CancellationToken token)
    {
        _states = await Task.WhenAll(_states.Select(state => AskAsync(state with { Step = step, Notes = [] }, token)))
            .ConfigureAwait(false);
        (string Store, PurgeNote Note)[] notes =
            [.. _states.SelectMany(state => state.Notes, (state, note) => (state.Store, note))];
        (string Store, PurgeNote Note)[] news = Array.FindAll(notes, _seen.Add);
        _final.AddRange(news.Where(each => each.Note.State == NoteState.Final));
        _open = Array.FindAll(notes, each => each.Note.State != NoteState.Final);
        if (news is not [] || step == PurgeStep.Survey
            || Array.Exists(_open, each => each.Note.State == NoteState.Working))
        {
            _advancedAt = time.GetTimestamp();
        }
    }

    private async Task<PurgeMessage> AskAsync(PurgeMessage request, CancellationToken token)
    {
        try
        {
            return await serve(request, token).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException) when (request.Step != PurgeStep.Survey)
        {
            return request with { Notes = [PurgeNote.Waiting("A majority of the nodes does not respond.")] };
        }
    }
}
