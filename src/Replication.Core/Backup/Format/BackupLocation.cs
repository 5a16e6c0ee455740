using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Replication.Hosting;

namespace Replication.Backup.Format;

/// <summary>The numbered backups in a storage, for one operation. Returns no byte before checking it.</summary>
internal sealed partial class BackupLocation(
    IBackupStorage storage, HashSet<string> names, CancellationToken cancellationToken)
{
    /// <summary>How long a backup without a manifest may still be running. A writer that takes longer and loses files
    /// notices that before it writes its manifest.</summary>
    public static readonly TimeSpan MaxWriteTime = TimeSpan.FromDays(1);

    // A location without a scheduled backup for longer than the longest interval has no schedule.
    private static readonly TimeSpan MaxScheduleGap = TimeSpan.FromDays(31);

    private readonly StorageReader _reader = new(storage, cancellationToken);
    private readonly Dictionary<int, Manifest> _manifests = [];
    private readonly Dictionary<string, CopyOrigin> _origins = [];
    private readonly Dictionary<int, (byte[] BodyHash, byte[] Hmac)> _signatures = [];
    private readonly Dictionary<int, BackupCipher?> _ciphers = [];

    // A file belongs to the manifest that lists it, whatever its name says.
    private readonly Dictionary<DataFile, int> _owners = new(ReferenceEqualityComparer.Instance);

    /// <summary>Gets or sets the master keys. Manifests and checksums can be read without them.</summary>
    public IKeyWrapper? Keys { get; set; }

    /// <summary>Gets the highest number in use, also by an incomplete backup; 0 if there is none.</summary>
    public int LastNumber => Numbers.DefaultIfEmpty().Max();

    /// <summary>Gets the numbers of the backups that have a manifest.</summary>
    public IEnumerable<int> Complete => Numbers.Where(number => names.Contains(ManifestName(number)));

    /// <summary>Gets a warning if the storage refused a file that only served for comparing backups, for example
    /// because it is archived.</summary>
    public string? ReadWarning { get; private set; }

    /// <summary>Gets the first outage that cut a comparison short.</summary>
    public BackupException? Outage { get; private set; }

    /// <inheritdoc cref="StorageReader.Refusals"/>
    public IReadOnlyDictionary<int, BackupException> Refusals => _reader.Refusals;

    /// <summary>Gets the lineage that owns the location.</summary>
    public int Owner => OwnerAt(int.MaxValue);

    /// <summary>Gets the backup with which the owner took over; 0 if none did.</summary>
    public int LastTakeover => Takeovers.FirstOrDefault().Backup;

    private (int Backup, int Lineage)[] Takeovers => field ??=
    [
        .. names.Select(name => TakeoverName().Match(name)).Where(match => match.Success).Select(match => (
            int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture),
            int.Parse(match.Groups[2].ValueSpan, CultureInfo.InvariantCulture))).OrderDescending(),
    ];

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

    /// <summary>Describes a location that lists no backup.</summary>
    public static async Task<string> ExplainEmptyAsync(IBackupStorage storage, CancellationToken cancellationToken) =>
        storage is IVersionedStorage bucket
        && await bucket.HasDeleteMarkerAsync("backup-", cancellationToken).ConfigureAwait(false)
            ? $"There is no backup in '{storage}', only delete markers. The bucket has versioning, so it may still "
                + "have the deleted backups. The manual's page on backups shows how to undelete them."
            : $"There is no backup in '{storage}'. Check the location.";

    public static string DataName(int backup, int part) => $"backup-{backup:D6}.{part:D6}.data";

    public int OwnerAt(int backup) => Array.Find(Takeovers, takeover => takeover.Backup <= backup).Lineage;

    /// <summary>Makes a backup's lineage the owner. The file is empty, and is never pruned.</summary>
    public Task TakeOverAsync(Manifest backup) => storage.CreateAsync(
        $"takeover-{backup.Number:D6}.lineage-{backup.Lineage}", Array.Empty<byte>(), cancellationToken);

    public async Task<DataFile> WriteAsync(int backup, int part, ReadOnlyMemory<byte> content, DataFileCodec codec)
    {
        string name = DataName(backup, part);
        (ReadOnlyMemory<byte> stored, bool isCompressed) = codec.Encode(name, content);
        DataFile file =
            new(name, stored.Length, HashOf(stored.Span)) { UncompressedBytes = isCompressed ? content.Length : 0 };
        await storage.CreateAsync(name, stored, cancellationToken).ConfigureAwait(false);
        (_owners[file], _ciphers[backup]) = (backup, codec.Cipher);
        return file;
    }

    /// <summary>Completes a backup. The checksum covers the exact text of the property "backup", followed by the HMAC
    /// that an encrypted backup has over the hash of that text.</summary>
    public Task WriteAsync(Manifest manifest)
    {
        BackupCipher? cipher = manifest.Encryption is null ? null : _ciphers[manifest.Number];
        manifest = cipher is null ? manifest : manifest with
        {
            Groups = Array.ConvertAll(
                manifest.Groups,
                copy => copy with { State = copy.State with { Origin = copy.State.Origin?.HidePrefix() } }),
        };
        byte[] body = JsonSerializer.SerializeToUtf8Bytes(manifest, ManifestJson.Default.Manifest);
        byte[] hmac = cipher?.Sign(SHA256.HashData(body)) ?? [];
        string signature = cipher is null ? "" : $"\"hmac\":\"{Convert.ToBase64String(hmac)}\",";
        string checksum = HashOf([.. body, .. hmac]);
        string head = $$"""{"format":{{Manifest.Format}},"sha256":"{{checksum}}",{{signature}}"backup":""";
        byte[] content = [.. Encoding.UTF8.GetBytes(head), .. body, .. "}"u8];
        return storage.CreateAsync(ManifestName(manifest.Number), content, cancellationToken);
    }

    /// <summary>Reads the stored bytes of a file.</summary>
    public async Task<byte[]> ReadAsync(DataFile file)
    {
        cancellationToken.ThrowIfCancellationRequested();
        byte[] content = await _reader.ReadAsync(file.Name, BackupOf(file)).ConfigureAwait(false)
            ?? throw Damaged(file.Name, "is missing");
        return content.Length != file.Bytes ? throw Damaged(file.Name, $"has {content.Length} of {file.Bytes} bytes")
            : HashOf(content) != file.Sha256 ? throw Damaged(file.Name, "does not match its checksum")
            : content;
    }

    /// <summary>Reads, decrypts and decompresses a file of a manifest that this object returned.</summary>
    public async Task<byte[]> ReadContentAsync(DataFile file)
    {
        BackupCipher? cipher = await UnlockAsync(BackupOf(file)).ConfigureAwait(false);
        byte[] content = await ReadAsync(file).ConfigureAwait(false);
        content = cipher is null ? content
            : cipher.Decrypt(file.Name, content) ?? throw Damaged(file.Name, "fails authentication");
        return file.UncompressedBytes == 0 ? content : DataFileCodec.Decompress(content, file.UncompressedBytes)
            ?? throw Damaged(file.Name, "cannot be decompressed");
    }

    public int BackupOf(DataFile file) => _owners[file];

    /// <summary>Unwraps a backup's data key and authenticates its manifest. Returns null for a plain backup.</summary>
    /// <exception cref="EncryptionKeyException">The master key is missing or wrong.</exception>
    public async Task<BackupCipher?> UnlockAsync(int number)
    {
        if (_ciphers.TryGetValue(number, out BackupCipher? cipher)
            || await ReadManifestAsync(number).ConfigureAwait(false) is not { Encryption: not null } manifest)
        {
            return cipher;
        }

        cipher = await BackupCipher.OpenAsync(Keys, manifest, cancellationToken).ConfigureAwait(false);
        (byte[] bodyHash, byte[] hmac) = _signatures[number];
        return _ciphers[number] = CryptographicOperations.FixedTimeEquals(cipher.Sign(bodyHash), hmac) ? cipher
            : throw Damaged(ManifestName(number), "fails authentication, so it was changed after it was written");
    }

    /// <summary>Checks a backup's own files, and decodes them unless that needs keys and none were given.</summary>
    public async Task<BackupVerification> VerifyAsync(Manifest backup)
    {
        bool isUnlocked = Keys is not null && await UnlockAsync(backup.Number).ConfigureAwait(false) is not null;
        bool canDecode = isUnlocked || backup.Encryption is null;
        foreach (DataFile file in backup.Groups.SelectMany(group => group.Files))
        {
            await (canDecode ? ReadContentAsync(file) : ReadAsync(file)).ConfigureAwait(false);
        }

        return isUnlocked ? BackupVerification.Authenticated : BackupVerification.Checksums;
    }

    /// <summary>Reads the manifests of a backup and those that it builds on, oldest first. Their files exist.</summary>
    public async Task<List<Manifest>> ReadChainAsync(int number)
    {
        if (!Numbers.Contains(number))
        {
            throw new BackupException(BackupError.Invalid, Numbers.Length == 0
                ? await ExplainEmptyAsync(storage, cancellationToken).ConfigureAwait(false)
                : $"There is no backup {number} in '{storage}'. The newest is {LastNumber}.");
        }

        List<Manifest> chain = [await ReadManifestAsync(number).ConfigureAwait(false)];
        while (chain[0].Parent is { } parent)
        {
            chain.Insert(0, await ReadManifestAsync(parent.Number).ConfigureAwait(false));

            // Anyone can write a plain backup, so one must not pass for the parent of an encrypted one.
            if (chain[0].Id != parent.Id || parent.Number >= chain[1].Number
                || (chain[0].Encryption is null) != (chain[1].Encryption is null))
            {
                throw Damaged(ManifestName(parent.Number), $"is not the one that backup {chain[1].Number} builds on");
            }
        }

        return chain.SelectMany(manifest => manifest.Groups).SelectMany(group => group.Files)
            .FirstOrDefault(file => !names.Contains(file.Name)) is { } missing
            ? throw Damaged(missing.Name, "is missing")
            : chain;
    }

    /// <summary>Gets the number at which verifying and restoring start: the highest, unless a schedule has not finished
    /// it. That is routine, whereas a verified backup that lost its manifest is damage.</summary>
    public async Task<int> FindNewestAsync() => !names.Contains(ManifestName(LastNumber))
        && await ReadBeforeAsync(LastNumber).FirstOrDefaultAsync(cancellationToken).ConfigureAwait(false)
            is { Number: int finished } last
        && finished == Complete.Max()
        && await ReadBeforeAsync(LastNumber).TakeWhile(backup => last.CreatedAt - backup.CreatedAt <= MaxScheduleGap)
            .AnyAsync(backup => backup.ScheduledBy is not null, cancellationToken).ConfigureAwait(false)
        && !names.Any(name => name.Split('-', '.') is ["backup", var digits, _, "verified"]
            && int.TryParse(digits, CultureInfo.InvariantCulture, out int marked) && marked > finished)
            ? finished
            : LastNumber;

    /// <summary>Tells whether a backup since the last preferred one has no manifest. It may yet finish with a later
    /// epoch, so a new backup cannot be known to be preferred.</summary>
    public async Task<bool> HasUnrankedAsync(DateTimeOffset now) =>
        Numbers.Except(Complete).FirstOrDefault() is > 0 and int unfinished
        && !await ReadBeforeAsync(int.MaxValue).TakeWhile(backup => backup.Number > unfinished)
            .AnyAsync(backup => backup.IsPreferred || now - backup.CreatedAt > MaxWriteTime, cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Reads the readable manifests before a number, newest first, until the storage fails.</summary>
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
                if (error.IsRefusal)
                {
                    continue;
                }

                yield break;
            }

            yield return manifest;
        }
    }

    /// <summary>Gets the origin of a group; null if unknown. Release 0.2 recorded none, and encrypted manifests hide
    /// the prefix. For such stores this reads the head of their last full copy.</summary>
    public async Task<CopyOrigin?> ReadOriginAsync(Manifest backup, string group)
    {
        GroupState state = backup.Find(group)!.State;
        if (state.Origin is { IsPrefixHidden: false } || state.HistoryId == 0)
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
                return state.Origin;
            }

            if (!_origins.TryGetValue(file.Name, out CopyOrigin? origin))
            {
                byte[] data = await ReadContentAsync(file).ConfigureAwait(false);
                _origins[file.Name] = origin = StoredOrigin.Read(data, file.Name);
            }

            return state.Origin is null ? origin : state.Origin with { Prefix = origin.Prefix, IsPrefixHidden = false };
        }
        catch (Exception error) when (error is EncryptionKeyException or BackupException { Error: BackupError.Damaged })
        {
            // Restoring this copy reports the error.
            return state.Origin;
        }
        catch (BackupException error) when (error.Error == BackupError.Unavailable)
        {
            NoteUnreadable(error);
            return state.Origin;
        }
    }

    public async Task<Manifest> ReadManifestAsync(int number)
    {
        if (_manifests.TryGetValue(number, out Manifest? known))
        {
            return known;
        }

        string name = ManifestName(number);
        byte[] content = await _reader.ReadAsync(name, number).ConfigureAwait(false)
            ?? throw Damaged(name, $"is missing, so backup {number} is incomplete");
        try
        {
            // Each value takes memory, however short it is. Most of a large manifest is names and hashes.
            ReadOnlySpan<byte> text = content;
            if (text.Count((byte)',') + text.Count((byte)'[') + text.Count((byte)'{') > (1 << 20) + (text.Length / 12))
            {
                throw new FormatException("It has too many values for its size.");
            }

            using JsonDocument document = JsonDocument.Parse(content);
            int format = document.RootElement.GetProperty("format").GetInt32();
            if (format is < 1 or > Manifest.Format)
            {
                throw new BackupException(
                    BackupError.Invalid,
                    $"'{name}' in '{storage}' has format {format}; this release reads formats 1 to "
                    + $"{Manifest.Format}. Use the release that wrote it, or a later one.");
            }

            return Accept(number, document.RootElement);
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

    public void NoteUnreadable(ReplicationException error)
    {
        Outage ??= error is BackupException { IsOutage: true } outage ? outage : null;
        ReadWarning ??= "The backup could not be compared with all others in its location, which may have later data "
            + $"or epochs. {error.Message}";
    }

    public static string ManifestName(int number) => $"backup-{number:D6}.manifest.json";

    private static string HashOf(ReadOnlySpan<byte> content) => Convert.ToHexStringLower(SHA256.HashData(content));

    [GeneratedRegex(@"^backup-([0-9]{6,9})\.(manifest\.json|[0-9]{6,}\.data)(\.tmp)?$")]
    private static partial Regex NumberedName();

    [GeneratedRegex(@"^takeover-([0-9]{6,9})\.lineage-([0-9]{1,9})\z")]
    private static partial Regex TakeoverName();

    private Manifest Accept(int number, JsonElement root)
    {
        JsonElement body = root.GetProperty("backup");
        ReadOnlySpan<byte> text = JsonMarshal.GetRawUtf8Value(body);
        byte[] hmac = root.TryGetProperty("hmac", out JsonElement signature) ? signature.GetBytesFromBase64() : [];
        if (!root.GetProperty("sha256").ValueEquals(HashOf([.. text, .. hmac])))
        {
            throw Damaged(ManifestName(number), "does not match its checksum");
        }

        if (body.Deserialize(ManifestJson.Default.Manifest) is not { } manifest || manifest.Number != number)
        {
            throw Damaged(ManifestName(number), "belongs to another backup");
        }

        if (GroupLayout.FindGap(manifest.Groups.Select(group => group.State)) is { } gap)
        {
            throw Damaged(ManifestName(number), gap);
        }

        foreach (DataFile file in manifest.Groups.SelectMany(group => group.Files))
        {
            _owners[file] = number;
        }

        _signatures[number] = (SHA256.HashData(text), hmac);
        return _manifests[number] = manifest with { Lineage = manifest.Lineage ?? OwnerAt(number) };
    }
}
