using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging;
using Replication.Etcd.Calls;
using Replication.Primitives;

namespace Replication.Etcd.Authentication;

/// <summary>The users who may log in, and their tokens. Thread-safe.</summary>
internal sealed class PasswordFile(string path, ILogger logger)
{
    private const int MaxWaitingLogins = 256;
    private const int MaxRememberedLogins = 4096;

    // Logins take one processor at most, however many clients try.
    private static readonly SemaphoreSlim Hashing = new(1);

    private readonly byte[] _cacheKey = RandomNumberGenerator.GetBytes(32);

    // Go's client logs in for every stream, and clients repeat an outdated password. Guarded by Hashing.
    private readonly Dictionary<(PasswordEntry?, string Digest), byte[]> _keys = [];
    private volatile Dictionary<string, PasswordEntry> _users = Parse(ReadLines(path), path);
    private int _waiting;

    /// <summary>Gets why the last reload failed; null if it did not.</summary>
    public string? Problem { get; private set; }

    /// <summary>Adds or replaces a user, and keeps the other lines.</summary>
    /// <returns>Whether the user is new.</returns>
    public static bool Set(string path, PasswordEntry entry)
    {
        bool isNew = false;
        SecretFile.Rewrite(path, stream =>
        {
            string[] lines = ReadLines(stream);
            isNew = !Parse(lines, path).ContainsKey(entry.User);
            IEnumerable<string> changed = isNew
                ? lines.Append(entry.ToLine())
                : lines.Select(line => PasswordEntry.Parse(line)?.User == entry.User ? entry.ToLine() : line);
            return Encoding.UTF8.GetBytes(string.Join('\n', changed) + "\n");
        });
        return isNew;
    }

    /// <summary>Reads the file again. One call at a time.</summary>
    public void Reload()
    {
        try
        {
            (_users, Problem) = (Parse(ReadLines(path), path), null);
        }
        catch (ArgumentException e)
        {
            if (e.Message != Problem)
            {
                Problem = e.Message;
                logger.EtcdPasswordsInvalid(e.Message);
            }
        }
    }

    public bool Contains(PasswordEntry entry) => _users.GetValueOrDefault(entry.User) == entry;

    public LoginToken? Verify(string token) => LoginToken.Verify(token, _users);

    /// <returns>The user and the password's derived key; null if either is wrong.</returns>
    public async Task<(PasswordEntry Entry, byte[] Key)?> LoginAsync(
        string user, string password, CancellationToken cancellationToken)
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
            return entry?.Accepts(key) == true ? (entry, key) : null;
        }
        finally
        {
            Hashing.Release();
        }
    }

    private static string[] ReadLines(string path)
    {
        try
        {
            using FileStream stream = SecretFile.OpenRead(path);
            return ReadLines(stream);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ArgumentException($"{path}: Cannot read the file. {e.Message}", e);
        }
    }

    private static string[] ReadLines(FileStream stream)
    {
        string text = BoundedInput.Text(BoundedInput.Read(stream)).TrimEnd();
        return text is "" ? [] : text.ReplaceLineEndings("\n").Split('\n');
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
