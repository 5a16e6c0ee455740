using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Access.Yaml;
using Replication.Etcd.Calls;
using Replication.Storage.Files;

namespace Replication.Etcd.Authentication;

/// <summary>The users who may log in, and their tokens. Thread-safe.</summary>
/// <remarks>A token lasts until its user's line changes. Several clients lose their watches or leases when a token
/// expires, because they log in again only for other calls.</remarks>
internal sealed class PasswordFile(string path, ILogger logger)
{
    private const string TokenPrefix = "etcd1";
    private const int MaxWaitingLogins = 256;
    private const int MaxRememberedLogins = 4096;

    // Logins take one processor at most, however many clients try.
    private static readonly SemaphoreSlim Hashing = new(1);

    private readonly byte[] _cacheKey = RandomNumberGenerator.GetBytes(32);

    // Go's client logs in for every stream, and clients repeat an outdated password. Guarded by Hashing.
    private readonly Dictionary<(PasswordEntry?, string Digest), byte[]> _keys = [];
    private volatile Dictionary<string, PasswordEntry> _users = Parse(ReadLines(path), path);
    private string? _problem;
    private int _waiting;

    public static bool IsToken(string text) => text.StartsWith(TokenPrefix + ".", StringComparison.Ordinal);

    /// <summary>Adds or replaces a user, and keeps the other lines.</summary>
    public static void Set(string path, PasswordEntry entry)
    {
        bool exists = File.Exists(path);
        string target = exists ? new FileInfo(path).ResolveLinkTarget(returnFinalTarget: true)?.FullName ?? path : path;
        string[] lines = exists ? ReadLines(path) : [];
        IEnumerable<string> changed = Parse(lines, path).ContainsKey(entry.User)
            ? lines.Select(line => PasswordEntry.Parse(line)?.User == entry.User ? entry.ToLine() : line)
            : lines.Append(entry.ToLine());
        FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode =
                exists ? File.GetUnixFileMode(target) : UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        // A running node must never read half a file.
        string temporary = $"{target}.{Guid.NewGuid():N}.tmp";
        using (FileStream file = new(temporary, options))
        {
            file.Write(Encoding.UTF8.GetBytes(string.Join('\n', changed) + "\n"));
        }

        Replace(temporary, target);
    }

    /// <summary>Reads the file again. One call at a time.</summary>
    public void Reload()
    {
        try
        {
            (_users, _problem) = (Parse(ReadLines(path), path), null);
        }
        catch (ArgumentException e)
        {
            if (e.Message != _problem)
            {
                _problem = e.Message;
                logger.EtcdPasswordsInvalid(e.Message);
            }
        }
    }

    public bool Contains(PasswordEntry entry) => _users.GetValueOrDefault(entry.User) == entry;

    /// <returns>The token's user; null if it is invalid.</returns>
    public PasswordEntry? Verify(string token) =>
        token.Split('.') is [TokenPrefix, var user, var key] && Base64Url.IsValid(user) && Base64Url.IsValid(key)
        && _users.TryGetValue(Encoding.UTF8.GetString(Base64Url.DecodeFromChars(user)), out PasswordEntry? entry)
        && entry.Accepts(Base64Url.DecodeFromChars(key))
            ? entry
            : null;

    /// <returns>A token; null if the user or the password is wrong.</returns>
    public async Task<string?> LoginAsync(string user, string password, CancellationToken cancellationToken)
    {
        string digest = Convert.ToBase64String(
            HMACSHA256.HashData(_cacheKey, Encoding.UTF8.GetBytes($"{user.Length}:{user}{password}")));
        try
        {
            if (Interlocked.Increment(ref _waiting) > MaxWaitingLogins)
            {
                throw EtcdErrors.TooManyRequests();
            }

            // A remembered login waits too. Otherwise a delay would expose a wrong guess without its cost.
            await Hashing.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }

        try
        {
            Dictionary<string, PasswordEntry> users = _users;
            PasswordEntry? entry = users.GetValueOrDefault(user);
            if (_keys.Count >= MaxRememberedLogins)
            {
                _keys.Clear();
            }

            // An unknown user takes as long as a known one. The pool's threads are needed for heartbeats.
            byte[] key = _keys.GetValueOrDefault((entry, digest)) ?? await Task.Factory.StartNew(
                () => (entry ?? users.Values.FirstOrDefault())?.DeriveKey(password) ?? [],
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).ConfigureAwait(false);
            _keys[(entry, digest)] = key;
            if (entry?.Accepts(key) != true)
            {
                return null;
            }

            string name = Base64Url.EncodeToString(Encoding.UTF8.GetBytes(user));
            return $"{TokenPrefix}.{name}.{Base64Url.EncodeToString(key)}";
        }
        finally
        {
            Hashing.Release();
        }
    }

    private static void Replace(string temporary, string target)
    {
        try
        {
            PhysicalFileSystem folder = new(Path.GetDirectoryName(Path.GetFullPath(target))!);
            using (IFile file = folder.Open(Path.GetFileName(temporary), FileOpenMode.Existing))
            {
                file.Sync();
            }

            File.Move(temporary, target, overwrite: true);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static string[] ReadLines(string path)
    {
        try
        {
            return YamlReader.ReadFile(path).TrimEnd().ReplaceLineEndings("\n").Split('\n');
        }
        catch (YamlFileException e)
        {
            throw new ArgumentException(e.Message, e);
        }
    }

    private static Dictionary<string, PasswordEntry> Parse(string[] lines, string path)
    {
        Dictionary<string, PasswordEntry> users = [];
        foreach ((int index, string line) in lines.Index().Where(each => each.Item.Trim() is [not '#', ..]))
        {
            // The line is not quoted, because it may be a password.
            PasswordEntry entry = PasswordEntry.Parse(line) ?? throw new ArgumentException(
                $"Line {index + 1} of {path} is not a password entry. Remove it, and run 'replication etcd-password'.");
            if (!users.TryAdd(entry.User, entry))
            {
                throw new ArgumentException($"Line {index + 1} of {path} repeats user '{entry.User}'. Keep one line.");
            }
        }

        return users;
    }
}
