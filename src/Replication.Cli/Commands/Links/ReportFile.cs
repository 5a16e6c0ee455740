using Replication.Hosting;
using Replication.Patterns.Transfer;
using Replication.Storage.Files;
using Replication.Storage.Files.Shell;

namespace Replication.Cli.Commands;

/// <summary>Writes divergence reports to a file that <c>import</c> accepts.</summary>
internal static class ReportFile
{
    /// <summary>Writes a new file, and returns the number of changes.</summary>
    /// <remarks>The file gets its name only when it is whole and flushed, because a report may be deleted next.
    /// </remarks>
    public static async Task<long> WriteAsync(IEnumerable<KeptReport> reports, string name, string file, string option)
    {
        string partial = Path.GetFullPath(Path.Combine(file, "..", $"divergence-{Guid.NewGuid():N}.partial"));
        long count = 0;
        try
        {
            await using (FileStream output = Path.Exists(file)
                ? throw new IOException("It already exists. Choose another name.")
                : PrivateFiles.Create(partial))
            {
                foreach (KeptReport kept in reports)
                {
                    count += await ReportExport.WriteAsync(
                        output, kept.Report, kept.Partition, kept.Revision, kept.ReadAsync(default), name);
                }
            }

            PhysicalFileSystem folder = new(Path.GetDirectoryName(partial)!);
            using (IFile written = folder.Open(Path.GetFileName(partial), FileOpenMode.Existing))
            {
                written.Sync();
            }

            SharingRetry.Run(() => File.Move(partial, file));
            folder.SyncDirectory("");
            return count;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"{option} {file} cannot be written: {e.Message}", e);
        }
        finally
        {
            if (File.Exists(partial))
            {
                File.Delete(partial);
            }
        }
    }
}
