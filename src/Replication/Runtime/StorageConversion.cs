using System.Globalization;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Migration;

namespace Replication.Runtime;

/// <summary>Converts a data directory of release 0.1 or 0.2 before a host opens it.</summary>
internal sealed class StorageConversion(ReplicaHostDefinition definition, CancellationToken cancellationToken)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = definition.LoggerFactory.CreateLogger("Replication");
    private long _reportedAt = definition.TimeProvider.GetTimestamp();

    private IFileSystem Files => definition.Directory.View;

    /// <summary>Tells whether the built-in engine of an earlier release wrote a group's folder. A custom engine may
    /// have wrapped that engine, or may only use the same file names.</summary>
    public static bool IsBuiltIn(ReplicaHostDefinition definition, string folder)
    {
        try
        {
            return definition.Engines is LsmEngineFactory
                || LegacyState.Find(definition.Directory.View, folder) is not null;
        }
        catch (StorageCorruptedException)
        {
            return false;
        }
    }

    public Task RunAsync()
    {
        string[] folders = [.. DirectoryConversion.ListPending(Files).Where(folder => IsBuiltIn(definition, folder))];
        if (folders.Length == 0)
        {
            return Task.CompletedTask;
        }

        definition.Directory.RequireLogOfLastStart(DirectoryLayout.Log);
        return definition.Transport is ILivenessServer server
            ? server.ServeDuringAsync("converting its data directory", StartAsync, cancellationToken)
            : StartAsync();

        Task StartAsync() => Task.Factory.StartNew(
            () => Convert(folders), cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private static GroupId IdOf(string folder) =>
        new(long.Parse(FilePath.Name(folder), NumberStyles.HexNumber, CultureInfo.InvariantCulture));

    private void Convert(string[] folders)
    {
        long startedAt = definition.TimeProvider.GetTimestamp();
        HostCatalog catalog = new(definition.Directory, isReadOnly: true);
        Dictionary<GroupId, GroupRecord> known = DeclaredGroups.RecordsOf(definition, catalog).ToDictionary(r => r.Id);

        // The kind decides the new layout, so a wrong definition must be refused first.
        _ = new GroupKindCheck(definition, known.Values.Where(record => catalog.Find(record.Name) is null));
        folders = Array.FindAll(folders, folder => !catalog.IsRemoved(IdOf(folder)));
        Dictionary<GroupId, RecordedKind> recorded = GroupKindsFile.Read(Files);
        GroupKindEvidence? evidence = null;
        LsmEngineFactory engines = definition.Engines as LsmEngineFactory ?? new();
        KeyValueEngineOptions options = definition.Options.Engine.WithSharedCache(1 << 20);
        options.DiskReserveBytes = definition.Options.DiskReserveBytes;
        long runBytes = Math.Min(new MemoryBudget(definition.Options).LimitBytes / 16, RecordSorter.MaxRunBytes);

        _logger.ConversionStarted(folders.Length);
        DirectoryConversion.Run(definition.Directory, [.. folders.Select(Plan)]);
        double seconds = definition.TimeProvider.GetElapsedTime(startedAt).TotalSeconds;
        _logger.ConversionFinished(seconds);

        GroupConversion Plan(string folder, int at)
        {
            GroupId id = IdOf(folder);
            GroupRecord? record = known.GetValueOrDefault(id);
            bool isLog = record is not null ? record.Kind == GroupKind.ReplicatedLog
                : recorded.GetValueOrDefault(id).IsCertain ? recorded[id].Kind == GroupKind.ReplicatedLog
                : (evidence ??= new(definition)).KindsOf(id).Contains(GroupKind.ReplicatedLog);
            return new(engines.FolderOf(Files, folder, options), isLog)
            {
                RunBytes = (int)runBytes,
                Progress = (phase, share) => Report(record?.Name ?? folder, at + 1, folders.Length, phase, share),
            };
        }
    }

    private void Report(string group, int number, int groups, ConversionPhase phase, double share)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (definition.TimeProvider.GetElapsedTime(_reportedAt) >= ReportInterval)
        {
            _reportedAt = definition.TimeProvider.GetTimestamp();
            (string name, int percent) = (phase.ToString(), (int)(share * 100));
            _logger.ConversionProgress(group, number, groups, name, percent);
        }
    }
}
