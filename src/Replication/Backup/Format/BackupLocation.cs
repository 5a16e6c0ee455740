using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Replication.Kv.History;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Format;

/// <summary>The numbered backups in a storage, for one operation. Returns no byte before checking it.</summary>
internal sealed partial class BackupLocation(
    IBackupStorage storage, HashSet<string> names, CancellationToken cancellationToken)
{
    private readonly Dictionary<int, Manifest> _manifests = [];
    private readonly Dictionary<string, CopyOrigin> _origins = [];

    /// <summary>Gets the highest number in use, also by an incomplete backup; 0 if there is none.</summary>
    public int LastNumber => Numbers.DefaultIfEmpty().Max();

    /// <summary>Gets the numbers of the backups that have a manifest.</summary>
    public IEnumerable<int> Complete => Numbers.Where(number => names.Contains(ManifestName(number)));

    /// <summary>Gets a warning if the storage refused a file that only served for comparing backups, for example
    /// because it is archived.</summary>
    public string? ReadWarning { get; private set; }

    private int[] Numbers => field ??=
    [
        .. names.Select(name => NumberedName().Match(name)).Where(match => match.Success)
            .Select(match => int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture)).Distinct()
            .OrderDescending(),
    ];

    public static async Task<BackupLocation> OpenAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(storage);
        return new(storage, [.. await storage.ListAsync(cancellationToken).ConfigureAwait(false)], cancellationToken);
    }

    public static string DataName(int backup, int part) => $"backup-{backup:D6}.{part:D6}.data";

    public async Task<DataFile> WriteAsync(int backup, int part, ReadOnlyMemory<byte> content)
    {
        DataFile file = new(DataName(backup, part), content.Length, HashOf(content.Span));
        await storage.CreateAsync(file.Name, content, cancellationToken).ConfigureAwait(false);
        return file;
    }

    /// <summary>Completes a backup. The checksum covers the exact text of the property "backup".</summary>
    public Task WriteAsync(Manifest manifest)
    {
        byte[] body = JsonSerializer.SerializeToUtf8Bytes(manifest, ManifestJson.Default.Manifest);
        string head = $$"""{"format":{{manifest.Format}},"sha256":"{{HashOf(body)}}","backup":""";
        byte[] content = [.. Encoding.UTF8.GetBytes(head), .. body, .. "}"u8];
        return storage.CreateAsync(ManifestName(manifest.Number), content, cancellationToken);
    }

    public async Task<byte[]> ReadAsync(DataFile file)
    {
        cancellationToken.ThrowIfCancellationRequested();
        byte[] content = await storage.ReadAsync(file.Name, cancellationToken).ConfigureAwait(false)
            ?? throw Damaged(file.Name, "is missing");
        return content.Length != file.Bytes ? throw Damaged(file.Name, $"has {content.Length} of {file.Bytes} bytes")
            : HashOf(content) != file.Sha256 ? throw Damaged(file.Name, "does not match its checksum")
            : content;
    }

    /// <summary>Reads the manifests of a backup and those that it builds on, oldest first. Their files exist.</summary>
    public async Task<List<Manifest>> ReadChainAsync(int number)
    {
        if (!Numbers.Contains(number))
        {
            throw new BackupException(BackupError.Invalid, Numbers.Length == 0
                ? $"There is no backup in '{storage}'. Check the location."
                : $"There is no backup {number} in '{storage}'. The newest is {LastNumber}.");
        }

        List<Manifest> chain = [await ReadManifestAsync(number).ConfigureAwait(false)];
        while (chain[0].Parent is { } parent)
        {
            chain.Insert(0, await ReadManifestAsync(parent.Number).ConfigureAwait(false));
            if (chain[0].Id != parent.Id || parent.Number >= chain[1].Number)
            {
                throw Damaged(ManifestName(parent.Number), $"is not the one that backup {chain[1].Number} builds on");
            }
        }

        return chain.SelectMany(manifest => manifest.Groups).SelectMany(group => group.Files)
            .FirstOrDefault(file => !names.Contains(file.Name)) is { } missing
            ? throw Damaged(missing.Name, "is missing")
            : chain;
    }

    /// <summary>Reads the intact manifests before a number, newest first, until the storage refuses one.</summary>
    public async IAsyncEnumerable<Manifest> ReadBeforeAsync(int number)
    {
        foreach (int older in Numbers.Where(each => each < number && names.Contains(ManifestName(each))))
        {
            Manifest manifest;
            try
            {
                manifest = await ReadManifestAsync(older).ConfigureAwait(false);
            }
            catch (BackupException error) when (error.Error != BackupError.Unavailable)
            {
                // A damaged backup must not block the others. Verifying reports it.
                continue;
            }
            catch (BackupException error)
            {
                NoteUnreadable(error);
                yield break;
            }

            yield return manifest;
        }
    }

    /// <summary>Gets the origin of a group; null if unknown. Release 0.2 recorded none, so for its stores this reads
    /// the head of their last full copy.</summary>
    public async Task<CopyOrigin?> ReadOriginAsync(Manifest backup, string group)
    {
        GroupState state = backup.Find(group)!.State;
        if (state.Origin is not null || state.HistoryId == 0)
        {
            return state.Origin;
        }

        try
        {
            while (backup.Find(group) is { IsIncremental: true } && backup.Parent?.Number < backup.Number)
            {
                backup = await ReadManifestAsync(backup.Parent!.Number).ConfigureAwait(false);
            }

            if (backup.Find(group) is not { IsIncremental: false, Files: [var file, ..] })
            {
                return null;
            }

            if (!_origins.TryGetValue(file.Name, out CopyOrigin? origin))
            {
                using MemoryStream data = new(await ReadAsync(file).ConfigureAwait(false));
                KeyValueStateReader reader = new(data, file.Name, KeyValueStateKind.Store, default);
                _origins[file.Name] = origin = CopyOrigin.Of(StoreHead.Decode(reader.Metadata));
            }

            return origin;
        }
        catch (BackupException error) when (error.Error == BackupError.Damaged)
        {
            // Restoring this copy reports the damage.
            return null;
        }
        catch (BackupException error) when (error.Error == BackupError.Unavailable)
        {
            NoteUnreadable(error);
            return null;
        }
    }

    public async Task<Manifest> ReadManifestAsync(int number)
    {
        if (_manifests.TryGetValue(number, out Manifest? known))
        {
            return known;
        }

        string name = ManifestName(number);
        byte[] content = await storage.ReadAsync(name, cancellationToken).ConfigureAwait(false)
            ?? throw Damaged(name, $"is missing, so backup {number} is incomplete");
        try
        {
            using JsonDocument document = JsonDocument.Parse(content);
            int format = document.RootElement.GetProperty("format").GetInt32();
            if (format is < 1 or > Manifest.NewestFormat)
            {
                throw new BackupException(
                    BackupError.Invalid,
                    $"'{name}' in '{storage}' has format {format}; this release reads formats 1 to "
                    + $"{Manifest.NewestFormat}. Use the release that wrote it, or a later one.");
            }

            JsonElement body = document.RootElement.GetProperty("backup");
            return !document.RootElement.GetProperty("sha256").ValueEquals(HashOf(JsonMarshal.GetRawUtf8Value(body)))
                ? throw Damaged(name, "does not match its checksum")
                : body.Deserialize(ManifestJson.Default.Manifest) is { } manifest && manifest.Number == number
                    ? _manifests[number] = manifest
                    : throw Damaged(name, "belongs to another backup");
        }
        catch (Exception e)
            when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw Damaged(name, "is not a valid manifest");
        }
    }

    public BackupException Damaged(string name, string problem)
    {
        string message = $"Backup file '{name}' in '{storage}' {problem}. Use another copy of the file, select "
            + "another backup by its number, or take a full backup.";
        return new(BackupError.Damaged, message) { File = name };
    }

    public void NoteUnreadable(BackupException error) =>
        ReadWarning ??= "The backup could not be compared with all others in its location, which may have later data "
            + $"or epochs. {error.Message}";

    private static string ManifestName(int number) => $"backup-{number:D6}.manifest.json";

    private static string HashOf(ReadOnlySpan<byte> content) => Convert.ToHexStringLower(SHA256.HashData(content));

    [GeneratedRegex(@"^backup-([0-9]{6,9})\.(manifest\.json|[0-9]{6,}\.data)(\.tmp)?$")]
    private static partial Regex NumberedName();
}
