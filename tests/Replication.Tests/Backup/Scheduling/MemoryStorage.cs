using System.Collections.Concurrent;
using Replication.Backup;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>A location in memory. Its hooks get each call as text, such as "create NAME", and may throw.</summary>
internal sealed class MemoryStorage : IBackupStorage
{
    public ConcurrentDictionary<string, byte[]> Files { get; init; } = [];

    public Func<string, CancellationToken, Task> Before { get; set; } = (_, _) => Task.CompletedTask;

    public Action<string> After { get; set; } = _ => { };

    public static BackupException Outage => new(BackupError.Unavailable, "The storage is down.");

    /// <summary>Gets another connection to the same files, without hooks.</summary>
    public MemoryStorage Connect() => new() { Files = Files };

    public void FailOn(Func<string, bool> fails) =>
        Before = (call, _) => fails(call) ? throw Outage : Task.CompletedTask;

    /// <summary>Describes the backups, such as "1 2+ 3:Incomplete", where + marks an increment.</summary>
    public async Task<string> DescribeAsync() => string.Join(' ',
        from backup in await BackupArchive.ListAsync(Connect())
        select $"{backup.Number}{(backup.Info?.Parent is null ? "" : "+")}"
            + (backup.State is BackupState.Complete or BackupState.Verified ? "" : $":{backup.State}"));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default) =>
        CallAsync<IReadOnlyList<string>>("list", () => [.. Files.Keys.Order()], cancellationToken);

    public Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken = default) =>
        CallAsync($"read {name}", () => Files.GetValueOrDefault(name)?.ToArray(), cancellationToken);

    public Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken = default) =>
        CallAsync(
            $"create {name}",
            () => Files.TryAdd(name, content.ToArray())
                ? true
                : throw new BackupException(BackupError.Unavailable, "The file already exists."),
            cancellationToken);

    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        CallAsync($"delete {name}", () => Files.TryRemove(name, out _), cancellationToken);

    private async Task<T> CallAsync<T>(string call, Func<T> run, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        await Before(call, token);
        T result = run();
        After(call);
        return result;
    }
}
