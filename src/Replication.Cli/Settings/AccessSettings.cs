using static Replication.Parsing.SettingText;

namespace Replication.Cli.Settings;

/// <summary>The settings for the access policy and for bearer tokens.</summary>
internal static class AccessSettings
{
    public static readonly Setting[] Client =
    [
        new("TokenFile", "PATH", "file with the bearer token that a client sends",
            (s, t) => s.Token = (null, Path(t))),
        new("Token", "TEXT", "that token; set it in the environment, as others can see a command line",
            (s, t) => s.Token = (t.Length > 0 ? t : null, null)),
    ];

    public static void RequireAuditLog(NodeSettings settings)
    {
        if (settings.Network.Access.AuditLog is { Length: > 0 } log && !settings.Logs.Contains(log))
        {
            throw new NodeException(ExitCode.BadSetting, $"--audit-log {log} is not hosted. Add it to --logs.");
        }
    }
}
