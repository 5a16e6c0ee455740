using System.Globalization;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Migration;

/// <summary>The checkpoint files of releases 0.1 and 0.2. Only the newest counts: it got its name once it was durable,
/// so damage to it is never a reason to use an older one.</summary>
internal static class CheckpointFiles
{
    private const string Prefix = "checkpoint-";
    private const int Digits = 20;

    public static bool IsCheckpoint(string name) => name.Length == Prefix.Length + Digits
        && name.StartsWith(Prefix, StringComparison.Ordinal)
        && !name.AsSpan(Prefix.Length).ContainsAnyExceptInRange('0', '9');

    public static string NameOf(long sequence) => Prefix + sequence.ToString("D20", CultureInfo.InvariantCulture);

    public static Checkpoint Read(IFileSystem files, string path)
    {
        using IFile file = files.Open(path, FileOpenMode.Existing);
        byte[] content = new byte[file.Length];
        Checkpoint checkpoint = CheckpointForm.Read(content.AsSpan(0, file.Read(0, content)), path);
        return FilePath.Name(path) == NameOf(checkpoint.Sequence)
            ? checkpoint
            : throw new StorageCorruptedException(
                path, 8, $"it holds checkpoint {checkpoint.Sequence}. {StorageCorruptedException.WhatToDo}");
    }
}
