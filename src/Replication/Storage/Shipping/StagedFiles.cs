using System.Globalization;
using System.Text;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Shipping;

/// <summary>Received files that wait outside the engine's directory, and their move into it.</summary>
/// <remarks>A file gets its staged name only once it is verified and synced. The name holds its number, length and
/// hash, so resuming reads no file. An engine deletes unlisted tables when it opens, so a journal records each move
/// first: after a crash before the commit, the files move back and the installation is repeated.</remarks>
internal static class StagedFiles
{
    public const string PartialEnding = ".partial";

    private const string Extension = ".shipped";
    private const string JournalName = "installing";
    private const int JournalVersion = 1;

    public static string NameOf(TableInfo info) =>
        string.Create(CultureInfo.InvariantCulture, $"{info.Number:D8}-{info.Length}-{info.Hash:x16}{Extension}");

    public static bool IsStaged(string name) => name.EndsWith(Extension, StringComparison.Ordinal)
        || name.EndsWith(Extension + PartialEnding, StringComparison.Ordinal);

    /// <summary>Renames the staged files of a manifest to their paths in the engine, and commits it.</summary>
    /// <exception cref="StorageCorruptedException">One is missing. Nothing was changed.</exception>
    public static void Install(TableFolder folder, string directory, Manifest manifest, Action commit)
    {
        IFileSystem files = folder.Files;
        HashSet<string> staged = [.. files.List(directory)];
        List<(string From, string To)> moves = [];
        foreach (Table table in ShipmentLayout.FilesOf(manifest))
        {
            string from = FilePath.Combine(directory, NameOf(table.Info));
            moves.Add(staged.Contains(NameOf(table.Info))
                ? (from, table.Path)
                : throw new StorageCorruptedException(
                    from, 0, $"the file is missing. Delete {directory}, and the state is received again."));
        }

        string journal = string.Join('\n', moves.Select(move => $"{FilePath.Name(move.To)} {move.From}"));
        AtomicFile.Write(files, JournalOf(folder), JournalVersion, Encoding.UTF8.GetBytes(journal));
        moves.ForEach(move => files.Rename(move.From, move.To));
        files.SyncDirectory(folder.Directory);
        files.SyncDirectory(directory);
        commit();
        DeleteJournal(folder);
    }

    /// <summary>Moves the files of an installation that was not committed back to where they were staged.</summary>
    /// <param name="folder">The engine's folder.</param>
    /// <param name="names">Everything in it.</param>
    /// <param name="unlisted">The tables that the manifest does not list. Those that move are removed.</param>
    public static void UndoInstall(TableFolder folder, IReadOnlyList<string> names, SortedSet<string> unlisted)
    {
        if (!names.Contains(JournalName))
        {
            return;
        }

        IFileSystem files = folder.Files;
        string? directory = null;
        string journal = Encoding.UTF8.GetString(AtomicFile.Read(files, JournalOf(folder), JournalVersion));
        foreach (string line in journal.Split('\n'))
        {
            if (line.Split(' ', 2) is not [string name, string staged])
            {
                continue;
            }

            if (directory is null)
            {
                directory = FilePath.Parent(staged);
                FilePath.CreateDurableDirectory(files, directory);
            }

            if (unlisted.Remove(name))
            {
                files.Rename(FilePath.Combine(folder.Directory, name), staged);
            }
        }

        if (directory is not null)
        {
            files.SyncDirectory(directory);
            files.SyncDirectory(folder.Directory);
        }

        DeleteJournal(folder);
    }

    private static string JournalOf(TableFolder folder) => FilePath.Combine(folder.Directory, JournalName);

    private static void DeleteJournal(TableFolder folder)
    {
        folder.Files.Delete(JournalOf(folder));
        folder.Files.SyncDirectory(folder.Directory);
    }
}
