using Replication.Backup;
using Replication.Backup.S3;
using Replication.Parsing;

namespace Replication.Cli.Settings;

/// <summary>Opens the locations that the backup commands and the schedule name.</summary>
internal static class BackupLocations
{
    public const string Form = "a directory, or s3://BUCKET/PREFIX";

    public static string Parse(string text) => IsS3(text) ? text
        : !text.Contains("://", StringComparison.Ordinal) ? SettingText.Path(text)
        : Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri is { IsFile: true, Host: "" } ? uri.LocalPath
        : throw new FormatException($"{Form} is expected");

    public static IBackupStorage Open(string location, string? s3Endpoint, string? s3Region, bool isSingleWriter)
    {
        if (!IsS3(location))
        {
            return (s3Endpoint ?? s3Region) is null && !isSingleWriter
                ? new DirectoryBackupStorage(location)
                : throw new ArgumentException($"The S3 options need s3://BUCKET/PREFIX, not '{location}'.");
        }

        string? url = s3Endpoint ?? Variable("AWS_ENDPOINT_URL_S3") ?? Variable("AWS_ENDPOINT_URL");
        return new S3BackupStorage(location, new()
        {
            Endpoint = url is null ? null : Uri.TryCreate(url, UriKind.Absolute, out Uri? endpoint) ? endpoint
                : throw new ArgumentException($"The S3 endpoint is '{url}'; an http or https URL is expected."),
            Region = s3Region ?? Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION"),
            SingleWriter = isSingleWriter,
        });

        static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is [_, ..] text ? text : null;
    }

    private static bool IsS3(string location) => location.StartsWith("s3:", StringComparison.OrdinalIgnoreCase);
}
