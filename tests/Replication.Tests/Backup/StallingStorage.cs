using Replication.Backup;

namespace Replication.Tests.Backup;

/// <summary>Holds a backup up once it has written its first file.</summary>
internal sealed class StallingStorage(IBackupStorage inner, Func<Task> afterFirstFile) : IBackupStorage
{
    private Task? _stall;

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken token) => inner.ListAsync(token);

    public Task<byte[]?> ReadAsync(string name, CancellationToken token) => inner.ReadAsync(name, token);

    public Task DeleteAsync(string name, CancellationToken token) => inner.DeleteAsync(name, token);

    public async Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken token)
    {
        await inner.CreateAsync(name, content, token);
        await (_stall ??= afterFirstFile());
    }
}
