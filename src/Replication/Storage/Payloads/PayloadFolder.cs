using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Payloads;

/// <summary>The payload files that a write-ahead log refers to. It decides which values go into them, and deletes
/// them. Only the log's writer changes it.</summary>
/// <remarks>A value is durable before the record that refers to it is appended. So a crash leaves no record without
/// its values, and a value that cannot be read is always damage.</remarks>
internal sealed class PayloadFolder(IFileSystem files, RecordLogOptions options)
{
    /// <summary>Each file costs a sync. If more groups have large values in one flush, they share the log's.</summary>
    public const int MaxFilesPerFlush = 4;

    private volatile PayloadFile[] _files = [];
    private long _bytes;

    /// <summary>Gets or sets what is told, on any thread, that a file was deleted or cut short.</summary>
    public Action<PayloadFile> Lost { get; set; } = _ => { };

    /// <summary>Gets the files. Thread-safe.</summary>
    public IReadOnlyList<PayloadFile> Files => _files;

    /// <summary>Gets their size, much of which engines may share. Thread-safe.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Takes over the files of the records that the groups need. It changes nothing on the disk.</summary>
    public void Recover(IEnumerable<(long Address, SplitPayload Payload)> records)
    {
        List<PayloadFile> found = [];
        foreach (var same in records.GroupBy(record => record.Payload.File))
        {
            found.Add(new(files, options, same.Key, Lost) { LastAddress = same.Last().Address });
            found[^1].Recover([.. same.SelectMany(record => record.Payload.Values)]);
        }

        Replace([.. found]);
    }

    /// <summary>Deletes the files that a crash left without a record.</summary>
    public void DeleteOrphans()
    {
        foreach (string name in files.List(options.Directory).Where(PayloadName.IsOne)
            .Except(_files.Select(file => FilePath.Name(file.Path))))
        {
            files.Delete(FilePath.Combine(options.Directory, name));
        }
    }

    /// <summary>Writes the values of one flush where that pays, and sets <see cref="LargeEntry.File"/>.</summary>
    public void Write(IEnumerable<LargeEntry> entries)
    {
        List<LargeEntry>[] groups =
        [
            .. from entry in entries
               where entry.Values.Length > 0
               group entry by entry.Payloads into same
               let bytes = same.Sum(entry => entry.ValueBytes)
               where bytes >= same.Key.MinFlushBytes && bytes <= TableFormat.MaxFileBytes / 2
               select same.ToList(),
        ];
        if (groups.Length is 0 or > MaxFilesPerFlush)
        {
            return;
        }

        foreach (List<LargeEntry> same in groups)
        {
            same[0].Payloads.Write(same, (generation, number) => Create(new(same[0].Group, generation, number)));
        }

        Replace(_files);
    }

    /// <inheritdoc cref="SplitPayload.Join"/>
    public byte[] Join(SplitPayload payload) => payload.Join(files, options.Directory);

    /// <summary>Deletes the files whose records are all unneeded. That they are must be durable.</summary>
    /// <param name="firstNeeded">Gets the address below which a group needs no record.</param>
    public void Release(Func<GroupId, long> firstNeeded)
    {
        PayloadFile[] unneeded = Array.FindAll(_files, file => file.LastAddress < firstNeeded(file.Name.Group));
        if (unneeded.Length > 0)
        {
            Array.ForEach(unneeded, file => file.Delete());
            Replace([.. _files.Except(unneeded)]);
        }
    }

    // After a crash, an engine hands out the numbers since its last checkpoint again.
    private PayloadFile? Create(PayloadName name)
    {
        if (Array.Exists(_files, file => file.Name == name))
        {
            return null;
        }

        _files = [.. _files, new(files, options, name, Lost)];
        return _files[^1];
    }

    private void Replace(PayloadFile[] next)
    {
        _files = next;
        Volatile.Write(ref _bytes, next.Sum(file => (long)file.Length));
    }
}
