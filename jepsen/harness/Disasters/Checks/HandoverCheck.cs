using Harness.Disasters.Clients;
using Harness.Operations;

namespace Harness.Disasters.Checks;

/// <summary>Checks that the regions never acknowledge at once: within a step, the acknowledging region changes no more
/// often than the primary does.</summary>
/// <remarks>A handover is a write that begins after one in the other region was acknowledged. A former primary that
/// acknowledges such a write adds two handovers to the one of its successor.</remarks>
/// <param name="primary">The region that is the primary at first.</param>
internal sealed class HandoverCheck(string primary)
{
    private DateTimeOffset _since;
    private Func<Write, bool>? _isExempt;
    private int _allowed;

    public int Seen { get; private set; }

    public void Allow() => _allowed++;

    /// <summary>Leaves out the writes of the current step that no arbiter governs.</summary>
    public void Exempt(Func<Write, bool> isExempt) => _isExempt = isExempt;

    /// <summary>Ends a step.</summary>
    /// <param name="writes">All writes of the run.</param>
    /// <param name="next">The region that is the primary now.</param>
    public void Settle(IEnumerable<Write> writes, string next)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        List<Write> handovers = [];

        // The earliest end leaves the most room for further handovers.
        foreach (Write write in writes.Where(each => each.IsAcknowledged && each.Ended >= _since)
            .Where(each => _isExempt?.Invoke(each) != true).OrderBy(each => each.Ended))
        {
            if (handovers is [.., var last] ? write.Region != last.Region && write.Began > last.Ended
                : write.Region != primary)
            {
                handovers.Add(write);
            }
        }

        if (handovers.Count > _allowed)
        {
            throw new ViolationException(
                "one primary",
                $"The primary changed {_allowed} times from {primary}, but the regions acknowledged in turn: "
                + string.Join(", then ", handovers.Take(_allowed + 2)));
        }

        (Seen, primary, _since, _allowed, _isExempt) = (Seen + handovers.Count, next, now, 0, null);
    }
}
