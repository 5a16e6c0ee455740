namespace Replication.FixtureWriter;

internal static class NodeFiles
{
    /// <summary>Copies a folder without the lock files, which running nodes hold.</summary>
    public static void Copy(string from, string to)
    {
        foreach (string path in Directory.GetFileSystemEntries(from, "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(to, Path.GetRelativePath(from, path));
            Directory.CreateDirectory(Directory.Exists(path) ? target : Path.GetDirectoryName(target)!);
            if (File.Exists(path) && Path.GetFileName(path) != "lock")
            {
                File.Copy(path, target);
            }
        }
    }
}
