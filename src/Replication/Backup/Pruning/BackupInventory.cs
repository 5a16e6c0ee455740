using System.Globalization;
using System.Text.RegularExpressions;
using Replication.Backup.Format;

namespace Replication.Backup.Pruning;

/// <summary>The backups in one listing of a location. Manifests are read on demand. Not thread-safe.</summary>
internal sealed partial class BackupInventory
{
    private readonly IBackupStorage _storage;
    private readonly CancellationToken _token;
    private readonly HashSet<string> _names;
    private readonly ILookup<int, string> _files;
    private readonly Dictionary<int, BackupEntry> _entries = [];

    // The problem of each backup whose data was read; null if it is intact.
    private readonly Dictionary<int, string?> _checked = [];

    private BackupInventory(IBackupStorage storage, HashSet<string> names, CancellationToken token)
    {
        (_storage, _names, _token) = (storage, names, token);
        _files = names.Select(name => OwnName().Match(name)).Where(match => match.Success).ToLookup(
            match => int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture), match => match.Value);
        Location = new(storage, names, token);
    }

    public BackupLocation Location { get; }

    /// <summary>Gets a hash of the complete backups' file names. Files never change, so it tells whether they did.
    /// </summary>
    public int Fingerprint => Location.Complete.SelectMany(number => _files[number])
        .Aggregate(Location.LastTakeover, (hash, name) => hash ^ name.GetHashCode(StringComparison.Ordinal));

    /// <summary>Gets the problems that <see cref="CheckAsync"/> has found.</summary>
    public IEnumerable<string> Damage => _checked.Values.OfType<string>();

    public static async Task<BackupInventory> OpenAsync(IBackupStorage storage, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(storage);
        return new(storage, [.. await storage.ListAsync(token).ConfigureAwait(false)], token);
    }

    /// <summary>Reads the entries, from the highest number.</summary>
    public async IAsyncEnumerable<BackupEntry> ReadAsync()
    {
        foreach (int number in _files.Select(files => files.Key).OrderDescending())
        {
            yield return await ReadAsync(number).ConfigureAwait(false);
        }
    }

    /// <summary>Reads all entries, from the highest number. Fails if the storage returns no manifest at all.</summary>
    public async Task<List<BackupEntry>> ReadAllAsync()
    {
        int refusals = Location.Refusals.Count;
        List<BackupEntry> entries = await ReadAsync().ToListAsync(_token).ConfigureAwait(false);
        if (Location.Refusals.Count > refusals)
        {
            // Comparing backups may have met a refused file of one that was already read.
            _entries.Clear();
            entries = await ReadAsync().ToListAsync(_token).ConfigureAwait(false);
        }

        return Location.Refusals.Count > 0 && entries.TrueForAll(entry => entry.Manifest is null)
            ? throw Location.Refusals.Values.First()
            : entries;
    }

    public async Task<BackupEntry> ReadAsync(int number)
    {
        // A chain can be too long for recursion.
        Stack<BackupEntry> unlinked = [];
        for (int? next = number; next is { } at && !_entries.ContainsKey(at); next = ParentOf(unlinked.Peek()))
        {
            unlinked.Push(await ReadAloneAsync(at).ConfigureAwait(false));
        }

        foreach (BackupEntry entry in unlinked)
        {
            _entries[entry.Number] = Link(entry, ParentOf(entry) is { } parent ? _entries[parent] : null);
        }

        return _entries[number];
    }

    /// <summary>Reads a backup's own files. If one is damaged or refused, later entries say so.</summary>
    /// <returns>The problem; null if the files are intact.</returns>
    public async Task<string?> CheckAsync(Manifest backup)
    {
        if (!_checked.TryGetValue(backup.Number, out string? problem))
        {
            try
            {
                await Location.VerifyAsync(backup).ConfigureAwait(false);
            }
            catch (BackupException error) when (error.Error == BackupError.Damaged || error.IsRefusal)
            {
                problem = error.Message;
                _entries.Clear();
            }

            _checked[backup.Number] = problem;
        }

        return problem;
    }

    /// <summary>Tells whether the mark's name is free. A writer that was killed in a directory may still block it.
    /// </summary>
    public bool CanMark(Manifest backup) => !_names.Contains($"{MarkName(backup)}.tmp");

    /// <summary>Tells whether a backup had its mark when the location was listed.</summary>
    public bool WasMarked(Manifest backup) => _names.Contains(MarkName(backup));

    public Task MarkAsync(Manifest backup) => _storage.CreateAsync(MarkName(backup), Array.Empty<byte>(), _token);

    /// <summary>Asks the storage to delete a backup's mark, even if it has none.</summary>
    public Task UnmarkAsync(BackupEntry backup) =>
        _storage.DeleteAsync(MarkName(backup.Number, backup.Manifest?.Id ?? 0), _token);

    /// <summary>Deletes a backup. The manifest goes first, so that an interruption leaves nothing that looks complete.
    /// The first data file goes last, because it keeps writers from using the number.</summary>
    public async Task DeleteAsync(int number)
    {
        (string manifest, string first) = (BackupLocation.ManifestName(number), BackupLocation.DataName(number, 1));
        foreach (string name in _files[number].OrderBy(name => name != manifest).ThenBy(name => name == first))
        {
            _token.ThrowIfCancellationRequested();
            await _storage.DeleteAsync(name, _token).ConfigureAwait(false);
        }
    }

    // With the id, a mark that was left behind cannot vouch for a later backup of the same number.
    private static string MarkName(Manifest backup) => MarkName(backup.Number, backup.Id);

    private static string MarkName(int number, long id) => $"backup-{number:D6}.{id:x16}.verified";

    private BackupEntry Link(BackupEntry entry, BackupEntry? parent)
    {
        if (entry.Manifest?.Parent is not { } wanted)
        {
            return entry;
        }

        string? problem = entry.Problem ?? (parent?.Manifest?.Id == wanted.Id
            ? parent.Problem
            : $"Backup {entry.Number} builds on backup {wanted.Number}, which is missing or unreadable.");
        bool isBaseRefused = parent is { State: BackupState.Unreadable }
            && (parent.Manifest is not null || Location.Refusals.ContainsKey(parent.Number));
        BackupState state = entry.Problem is not null ? entry.State
            : isBaseRefused ? BackupState.Unreadable
            : problem is not null ? BackupState.Damaged
            : entry.State == BackupState.Verified && !parent!.IsGood ? BackupState.Unverified
            : entry.State;
        return entry with { Parent = parent, State = state, Problem = problem };
    }

    private int? ParentOf(BackupEntry entry) =>
        entry.Manifest?.Parent?.Number is { } parent && parent < entry.Number && _files.Contains(parent)
            ? parent
            : null;

    private async Task<BackupEntry> ReadAloneAsync(int number)
    {
        if (!_names.Contains(BackupLocation.ManifestName(number)))
        {
            return new(number, BackupState.Incomplete, null);
        }

        Manifest manifest;
        try
        {
            manifest = await Location.ReadManifestAsync(number).ConfigureAwait(false);
        }
        catch (BackupException error) when (!error.IsOutage)
        {
            return new(number, BackupState.Unreadable, null) { Problem = error.Message };
        }

        string? problem = manifest.Groups.SelectMany(copy => copy.Files)
            .FirstOrDefault(file => !_names.Contains(file.Name)) is { } missing
            ? Location.Damaged(missing.Name, "is missing").Message
            : _checked.GetValueOrDefault(number);
        BackupState state = problem is not null ? BackupState.Damaged
            : manifest.ScheduledBy is null ? BackupState.Complete
            : WasMarked(manifest) ? BackupState.Verified
            : BackupState.Unverified;
        string? better = await new BackupRanking(Location, []).FindBetterAsync(manifest).ConfigureAwait(false);
        BackupException? refusal = Location.Refusals.GetValueOrDefault(number);
        return new(number, refusal is null ? state : BackupState.Unreadable, manifest)
        {
            Problem = refusal?.Message ?? problem,
            IsSuperseded = better is not null,
            IsOwner = manifest.Lineage == Location.Owner,
        };
    }

    // Only names that this library writes: everything else in the location is the user's.
    [GeneratedRegex(
        @"^backup-([0-9]{6}|[1-9][0-9]{6,8})\.(manifest\.json|[0-9]{6,}\.data|[0-9a-f]{16}\.verified)(\.tmp)?\z")]
    private static partial Regex OwnName();
}
