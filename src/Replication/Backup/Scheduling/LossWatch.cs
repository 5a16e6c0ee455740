using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Backup.Scheduling;

/// <summary>Notices when a location loses the backups that this node has seen there, also across restarts. One call
/// runs at a time; <see cref="LostNumber"/> is thread-safe.</summary>
/// <remarks>Its file holds the location (length in 7-bit groups, UTF-8), the last backup seen, and the lost one. Each
/// has its number (4 bytes; 0 for none), id (8) and time in ticks (8).</remarks>
internal sealed class LossWatch
{
    public const string FileName = "last-backup";
    private const int FormatVersion = 1;

    private readonly IFileSystem _files;
    private readonly string _location;
    private Seen _last = Seen.None;
    private volatile Seen _lost = Seen.None;

    public LossWatch(IFileSystem files, string location)
    {
        (_files, _location) = (files, location);
        if (!files.List("").Contains(FileName))
        {
            return;
        }

        try
        {
            using BinaryReader reader = new(new MemoryStream(AtomicFile.Read(files, FileName, FormatVersion)));
            if (reader.ReadString() == location)
            {
                _last = Seen.Read(reader);
                _lost = Seen.Read(reader);
            }
        }
        catch (StorageCorruptedException)
        {
            // It only serves a warning, and the next backup replaces it.
        }
    }

    /// <summary>Gets what is told when the file cannot be written.</summary>
    public Action<Exception>? Failed { get; init; }

    /// <summary>Gets the number of the backup that vanished; 0 if none did.</summary>
    public int LostNumber => _lost.Number;

    /// <summary>Compares a listing with what was seen, and remembers its last good backup.</summary>
    public async Task ObserveAsync(BackupInventory inventory, Manifest? good, CancellationToken token)
    {
        Seen lost = _lost == Seen.None && await IsGoneAsync(inventory, _last).ConfigureAwait(false) ? _last : _lost;
        Seen last = good is null ? _last : new(good.Number, good.Id, good.CreatedAt.UtcTicks);
        if (_lost != Seen.None && await IsSettledAsync(inventory, lost).ConfigureAwait(false))
        {
            (lost, last) = (Seen.None, good is null ? Seen.None : last);
        }

        if (last != _last || lost != _lost)
        {
            // A node that has stopped no longer holds its directory's lock.
            token.ThrowIfCancellationRequested();
            Save(last, lost);
            _last = last;
            _lost = lost;
        }
    }

    // Pruning keeps the highest number, so numbers fall or repeat only if something else removed the backups.
    private static async Task<bool> IsGoneAsync(BackupInventory inventory, Seen seen) =>
        (await inventory.ReadAsync(seen.Number).ConfigureAwait(false)).Manifest is { } found
            ? found.Id != seen.Id
            : inventory.Location.LastNumber < seen.Number;

    // The backups are back, or an operator has accepted the location as it is.
    private async Task<bool> IsSettledAsync(BackupInventory inventory, Seen lost)
    {
        BackupLocation location = inventory.Location;
        if ((await inventory.ReadAsync(lost.Number).ConfigureAwait(false)).Manifest?.Id == lost.Id
            || (await inventory.ReadAsync(location.LastTakeover).ConfigureAwait(false)).Manifest?.CreatedAt.UtcTicks
                > lost.Ticks)
        {
            return true;
        }

        // Other nodes may have pruned it meanwhile. Its location then is the one without the backups taken since.
        return _last.Id != lost.Id && location.LastNumber > lost.Number
            && await IsGoneAsync(inventory, _last).ConfigureAwait(false);
    }

    private void Save(Seen last, Seen lost)
    {
        using MemoryStream content = new();
        using BinaryWriter writer = new(content);
        writer.Write(_location);
        last.Write(writer);
        lost.Write(writer);
        try
        {
            AtomicFile.Write(_files, FileName, FormatVersion, content.ToArray());
        }
        catch (StorageFailedException error)
        {
            Failed?.Invoke(error);
            throw;
        }
    }

    private sealed record Seen(int Number, long Id, long Ticks)
    {
        public static Seen None { get; } = new(0, 0, 0);

        public static Seen Read(BinaryReader reader) => new(reader.ReadInt32(), reader.ReadInt64(), reader.ReadInt64());

        public void Write(BinaryWriter writer)
        {
            writer.Write(Number);
            writer.Write(Id);
            writer.Write(Ticks);
        }
    }
}
