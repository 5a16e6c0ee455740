using Replication.Access.Yaml;

namespace Replication.Access;

/// <summary>Reloads a policy file. It polls the contents, because change notifications and modification times miss
/// swapped symbolic links and some mounted volumes.</summary>
internal sealed class PolicyFileWatcher : IAsyncDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly string _path;
    private readonly AccessController _access;
    private readonly ITimer _timer;
    private Contents _seen;
    private Contents _handled;

    public PolicyFileWatcher(string path, string text, AccessController access, TimeProvider time)
    {
        (_path, _access) = (path, access);
        _seen = _handled = new(text, null);
        _timer = time.CreateTimer(_ => Poll(), null, Interval, Interval);
    }

    /// <summary>Gets why the file was last rejected; null if it is in force.</summary>
    public string? Problem { get; private set; }

    public bool Reload()
    {
        lock (_lock)
        {
            return Apply(_seen = Read());
        }
    }

    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private void Poll()
    {
        // A hung volume must not take another thread on every tick.
        if (!_lock.TryEnter())
        {
            return;
        }

        try
        {
            // Half of a file can be a valid policy that lacks its denials, so wait until two reads agree.
            (Contents previous, _seen) = (_seen, Read());
            if (_seen == previous && _seen != _handled)
            {
                Apply(_seen);
            }
        }
        finally
        {
            _lock.Exit();
        }
    }

    private Contents Read()
    {
        try
        {
            return new(YamlReader.ReadFile(_path), null);
        }
        catch (YamlFileException e)
        {
            return new(null, e.Message);
        }
    }

    private bool Apply(Contents contents)
    {
        _handled = contents;
        string? error = contents.Error;
        try
        {
            if (contents.Text is { } text)
            {
                _access.Update(AccessPolicy.Parse(text, _path));
                Problem = null;
                return true;
            }
        }
        catch (YamlFileException e)
        {
            error = e.Message;
        }

        Problem = error;
        _access.Audit.Record(new(AuditKind.PolicyRejected)
        {
            Detail = $"{error} The previous policy ({_access.Policy.Fingerprint}) stays in force.",
        });
        return false;
    }

    private readonly record struct Contents(string? Text, string? Error);
}
