using Replication.Raft.Primitives;

namespace Replication.Groups.Applying;

/// <summary>Tells whether a group writes so much that its regular checkpoints and compactions will free disk space
/// soon. Extra ones would then repeat their work.</summary>
internal sealed class WriteLoad
{
    private const long StepBytes = 4 << 20;
    private static readonly TimeSpan StepTime = TimeSpan.FromSeconds(3);

    private long _counted;

    /// <summary>Gets when the load stops counting as heavy, unless more is written.</summary>
    public Instant HeavyUntil { get; private set; }

    /// <summary>Observes a count of written bytes, which may start over.</summary>
    public void Observe(Instant now, long writtenBytes)
    {
        _counted = Math.Min(_counted, writtenBytes);
        if (writtenBytes - _counted >= StepBytes)
        {
            (_counted, HeavyUntil) = (writtenBytes, now + StepTime);
        }
    }
}
