using System.Collections.Concurrent;
using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>The background jobs of a link.</summary>
internal enum LinkJob
{
    Probe,
    Copy,
    Arbiter,
}

/// <summary>Why each background job of each link last failed on this node, until it succeeds. Thread-safe.</summary>
internal sealed class LinkErrors(LinkedReplica replica)
{
    private readonly ConcurrentDictionary<(long Link, LinkJob Job), string> _errors = new(1, 0);

    public string? Of(Link link, LinkJob job) => job switch
    {
        LinkJob.Copy when link.Name != replica.State.SourceName || !replica.IsLeader || link.IsPaused => null,
        LinkJob.Arbiter when link.Arbiter is null => null,
        _ => _errors.GetValueOrDefault((link.Id, job)),
    };

    public void Set(Link? link, LinkJob job, string message) => _errors[(link?.Id ?? 0, job)] = message;

    public void Clear(Link? link, LinkJob job) => _errors.TryRemove((link?.Id ?? 0, job), out _);
}
