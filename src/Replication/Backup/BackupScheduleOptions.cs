namespace Replication.Backup;

/// <summary>When and where a cluster backs itself up. Give every node the same settings. Backups are encrypted with
/// the node's master key, if it has one.</summary>
public sealed class BackupScheduleOptions
{
    private Func<string, IBackupStorage>? _open;

    /// <summary>Gets or sets the location: a directory, or what <see cref="UseStorage"/> opens. By default there is
    /// none, and no schedule.</summary>
    public string? To { get; set; }

    /// <summary>Gets or sets the time between backups, from 1 s to 30 days. The default is 1 h.</summary>
    public TimeSpan Interval { get; set; } = TimeSpan.FromHours(1);

    /// <summary>Gets or sets the time between full backups, up to 365 days. Zero makes every backup a full one. The
    /// default is 1 day.</summary>
    public TimeSpan FullInterval { get; set; } = TimeSpan.FromDays(1);

    /// <summary>Gets or sets how long after Monday, 00:00 UTC both intervals start, up to 7 days. With 2 h, daily
    /// backups start at 02:00 UTC. The default is zero.</summary>
    public TimeSpan Offset { get; set; }

    /// <summary>Gets or sets which backups to keep; see <see cref="BackupRetention.Parse"/>. The default is
    /// <c>7d</c>.</summary>
    public string Keep { get; set; } = "7d";

    /// <summary>Gets or sets the group names, comma-separated. By default all groups are backed up.</summary>
    public string? Groups { get; set; }

    /// <summary>Gets or sets whether backups are compressed. The default is true.</summary>
    public bool Compress { get; set; } = true;

    /// <summary>Gets or sets whether full backups leave out the stores' history; see
    /// <see cref="BackupOptions.OmitHistory"/>. The default is false.</summary>
    public bool OmitHistory { get; set; }

    internal bool IsEnabled => !string.IsNullOrWhiteSpace(To);

    internal bool IsDirectory => IsEnabled && _open is null
        && !To!.Contains("://", StringComparison.Ordinal) && !To.StartsWith("s3:", StringComparison.OrdinalIgnoreCase);

    internal string[] GroupNames =>
        Groups?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <summary>Uses a storage other than a directory, such as <c>to => new S3BackupStorage(to)</c>.</summary>
    /// <param name="open">Gets <see cref="To"/> when the node starts. The node disposes the result if it is
    /// <see cref="IDisposable"/>.</param>
    public void UseStorage(Func<string, IBackupStorage> open)
    {
        ArgumentNullException.ThrowIfNull(open);
        _open = open;
    }

    internal IBackupStorage OpenStorage() => _open is null ? new DirectoryBackupStorage(To!) : _open(To!);

    internal List<string> Problems()
    {
        List<string> problems = [];
        if (IsEnabled && !IsDirectory && _open is null)
        {
            problems.Add($"BackupTo is '{To}', which is not a directory. For S3, add the package "
                + "Replication.Backup.S3 and call Backup.UseStorage(to => new S3BackupStorage(to)).");
        }

        Check(nameof(Interval), Interval, minSeconds: 1, maxDays: 30);
        Check(nameof(FullInterval), FullInterval, minSeconds: 0, maxDays: 365);
        Check(nameof(Offset), Offset, minSeconds: 0, maxDays: 7);
        try
        {
            _ = BackupRetention.Parse(Keep ?? "");
        }
        catch (FormatException error)
        {
            problems.Add($"BackupKeep is '{Keep}': {error.Message}.");
        }

        return problems;

        void Check(string name, TimeSpan value, int minSeconds, int maxDays)
        {
            if (value.TotalSeconds < minSeconds || value.TotalDays > maxDays)
            {
                problems.Add($"Backup{name} is {value}; it must be from {minSeconds} s to {maxDays} days.");
            }
        }
    }
}
