using Replication.Storage.Tables;

namespace Replication.Storage.Payloads;

/// <summary>The records of one checkpoint that are in payload files, and the files that it adopts for them.</summary>
/// <param name="folder">The engine's folder.</param>
/// <param name="linkRefused">Is told that the disk has no hard links.</param>
internal sealed class PayloadAdoption(TableFolder folder, Action linkRefused)
{
    private readonly Dictionary<LogIndex, WrittenEntry> _entries = [];
    private readonly Dictionary<PayloadFile, bool> _isUsable = [];

    /// <summary>Gets the value files that the next manifest must add.</summary>
    public List<Table> Adopted { get; } = [];

    /// <summary>Notes which of an entry's values a record has.</summary>
    public void Add(long position, WrittenEntry entry, int value) =>
        (_entries[entry.Id.Index], entry.Positions[value]) = (entry, position);

    /// <summary>Finds a record's value in a value file, which it adopts if needed.</summary>
    /// <param name="position">The record.</param>
    /// <param name="entry">The entry that appended it.</param>
    /// <param name="listed">The value files of the durable manifest.</param>
    /// <returns>Null if the value must be copied.</returns>
    public ValueAddress? Locate(long position, LogIndex entry, Table[] listed)
    {
        if (!_entries.TryGetValue(entry, out WrittenEntry? record)
            || record.Positions.IndexOf(position) is not (>= 0 and int value))
        {
            return null;
        }

        if (!_isUsable.TryGetValue(record.File, out bool isUsable))
        {
            // A file that a trim has removed from the manifest is being deleted, and must not return.
            isUsable = _isUsable[record.File] =
                record.File.Adopted is { } earlier ? listed.Contains(earlier) : TryAdopt(record.File);
        }

        return isUsable ? new ValueAddress(record.File.Name.Number, record.Values[value].Block) : null;
    }

    private bool TryAdopt(PayloadFile file)
    {
        if (file.TryAdopt(folder) is { } table)
        {
            Adopted.Add(table);
        }
        else if (file.IsLinkRefused)
        {
            linkRefused();
        }

        return file.Adopted is not null;
    }
}
