using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>The data directory for commands that work on it while its node doesn't run.</summary>
internal static class OfflineDirectory
{
    public static Task<IFileSystem> OpenAsync(NodeSettings settings) => EncryptedDirectory.UnlockAsync(
        new PhysicalFileSystem(PathOf(settings)) { KeepsPermissions = true }, settings.Host.Keys);

    public static string PathOf(NodeSettings settings)
    {
        RequiredSettings.Need(settings.DataDirectory.Length == 0, "--data-directory");
        string path = Path.GetFullPath(settings.DataDirectory);
        return Directory.Exists(path)
            ? path
            : throw new NodeException(ExitCode.BadDirectory,
                $"--data-directory {path} does not exist. Check the path, and that every disk is mounted.");
    }
}
