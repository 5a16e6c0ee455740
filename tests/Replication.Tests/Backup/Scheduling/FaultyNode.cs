using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Scheduling;
using Replication.Encryption;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>A real node with other keys, on which the exports of some groups break off.</summary>
internal sealed class FaultyNode(IScheduledNode inner, NodeKeys? keys, HashSet<string> down)
    : IScheduledNode, IBackupSource
{
    public IBackupSource Source => this;

    public NodeKeys? Keys => keys ?? inner.Keys;

    public bool IsLeader => inner.IsLeader;

    public bool IsLeftToPrimary => inner.IsLeftToPrimary;

    public ClusterHistory History => inner.History;

    public TimeSpan RetryTime => inner.Source.RetryTime;

    public Task<bool> SurveyAsync(bool isLeader, CancellationToken token) => inner.SurveyAsync(isLeader, token);

    public Task CatchUpAsync(CancellationToken token) => inner.CatchUpAsync(token);

    public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken token) => inner.Source.GetGroupsAsync(token);

    public Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken token) =>
        inner.Source.GetCatalogAsync(token);

    public ValueTask ReleaseAsync(string store, long holdId, CancellationToken token) =>
        inner.Source.ReleaseAsync(store, holdId, token);

    public async Task<GroupState> ExportAsync(
        ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken token)
    {
        if (!down.Contains(request.Group))
        {
            return await inner.Source.ExportAsync(request, write, token);
        }

        await write(new byte[10]);
        throw new QuorumUnavailableException($"'{request.Group}' has no leader.", default, default);
    }
}
