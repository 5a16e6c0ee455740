using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Storage.Migration;

/// <summary>Converts the groups of a data directory, one at a time, after checking the files and space of all.
/// </summary>
internal static class DirectoryConversion
{
    private const long MarginBytes = 1 << 20;

    /// <summary>Lists the folders in <see cref="DirectoryLayout.Groups"/> that still have old files.</summary>
    public static IEnumerable<string> ListPending(IFileSystem files) => files.List(DirectoryLayout.Groups)
        .Where(DirectoryLayout.IsGroupId)
        .Select(name => FilePath.Combine(DirectoryLayout.Groups, name))
        .Where(folder => LegacyState.HasFiles(files.List(folder)));

    /// <exception cref="DataDirectoryException">The disk has too little space.</exception>
    public static void Run(DataDirectory directory, GroupConversion[] groups)
    {
        // Leftovers must not count against the space. A directory that is still unmarked must not change yet.
        bool isResumed = !directory.HasOldFormat;
        if (isResumed)
        {
            directory.View.SyncDirectory(string.Empty);
            Array.ForEach(groups, group => group.CleanUp());
        }

        Array.ForEach(groups, group => group.Survey());
        RequireSpace(directory, groups);
        directory.UpgradeFormat();
        foreach (GroupConversion group in groups)
        {
            if (!isResumed)
            {
                group.CleanUp();
            }

            group.Run();
        }
    }

    private static void RequireSpace(DataDirectory directory, GroupConversion[] groups)
    {
        // The extra quarter is for the sort's tables that the merge has only partly read.
        long needed = MarginBytes + groups.Select(group => group.NewBytes * 5 / 4).DefaultIfEmpty().Max()
            + groups.Sum(group => Math.Max(0, group.NewBytes - group.OldBytes));
        long free = directory.View.GetFreeBytes();
        if (free < needed)
        {
            throw new DataDirectoryException(
                $"Converting the data directory to the current storage engine needs {(needed >> 20) + 1} MiB "
                + $"of free disk space, but there are {free >> 20} MiB. Add space and start again, or replace the "
                + "node. "
                + (directory.HasOldFormat
                    ? "Nothing was changed, so the previous release can still run here."
                    : "The conversion has begun, so earlier releases cannot run here."));
        }
    }
}
