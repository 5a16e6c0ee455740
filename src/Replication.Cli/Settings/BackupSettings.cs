using Replication.Backup;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Cli.Settings;

/// <summary>The settings of the backup schedule.</summary>
internal static class BackupSettings
{
    public static IReadOnlyList<Setting> All { get; } =
    [
        new("BackupTo", "LOCATION", "back up on a schedule to a shared directory or s3://BUCKET/PREFIX", SetLocation),
        new("BackupInterval", "DURATION", "time between backups (1h)", (s, t) => s.Host.Backup.Interval = Duration(t)),
        new("BackupFullInterval", "DURATION", "time between full backups; 0s for no incremental ones (1d)",
            (s, t) => s.Host.Backup.FullInterval = Duration(t)),
        new("BackupOffset", "DURATION", "when both intervals start, after Monday 00:00 UTC (0s)",
            (s, t) => s.Host.Backup.Offset = Duration(t)),
        new("BackupKeep", "RULE", "backups to keep, such as 10, 48h,daily=7,weekly=4,monthly=12 or all (7d)", (s, t) =>
        {
            _ = BackupRetention.Parse(t);
            s.Host.Backup.Keep = t;
        }),
        new("BackupGroups", "NAMES", "groups to back up, comma-separated (default: all)",
            (s, t) => s.Host.Backup.Groups = string.Join(',', Names(t))),
        new("BackupCompress", "BOOL", "compress scheduled backups (true)", (s, t) => s.Host.Backup.Compress = Flag(t)),
        new("BackupOmitHistory", "BOOL", "leave the stores' history out of full backups (false)",
            (s, t) => s.Host.Backup.OmitHistory = Flag(t)),
        new("BackupS3Endpoint", "URL", "an S3-compatible service (default: AWS_ENDPOINT_URL, or Amazon S3)",
            (s, t) => s.BackupS3Endpoint = t),
        new("BackupS3Region", "NAME", "the bucket's region (default: AWS_REGION)", (s, t) => s.BackupS3Region = t),
        new("BackupS3SingleWriter", "BOOL", "for a service without conditional writes (false)",
            (s, t) => s.BackupS3SingleWriter = Flag(t)),
    ];

    private static void SetLocation(NodeSettings settings, string text)
    {
        settings.Host.Backup.To = BackupLocations.Parse(text);
        settings.Host.Backup.UseStorage(to => BackupLocations.Open(
            to, settings.BackupS3Endpoint, settings.BackupS3Region, settings.BackupS3SingleWriter));
    }
}
