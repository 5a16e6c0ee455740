using Microsoft.Extensions.Time.Testing;

namespace Replication.Access.Tests;

public sealed class ReloadTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("replication-policy");
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _root.Delete(recursive: true);

    [UnixFact("Symbolic links need a privilege on Windows.")]
    public async Task Swapped_links_and_renamed_files_take_effect()
    {
        Directory.CreateSymbolicLink(At("data"), _root.CreateSubdirectory("v1").FullName);
        File.CreateSymbolicLink(At("policy"), Write("data/policy", "allow: read"));
        await using AccessController access = AccessController.Watch(At("policy"), time: _time);
        Assert.Equal(AccessRights.Read, Poll(access));

        Directory.Delete(At("data"));
        Directory.CreateSymbolicLink(At("data"), _root.CreateSubdirectory("v2").FullName);
        Write("v2/policy", "allow: write");
        Assert.Equal(AccessRights.Write, Poll(access));

        File.Move(Write("next", "allow: admin"), At("policy"), overwrite: true);
        Assert.Equal(AccessRights.Admin, Poll(access));
    }

    [Fact]
    public async Task A_half_written_broken_or_missing_file_keeps_the_policy()
    {
        RecordingLogger log = new();
        await using AuditTrail audit = new(log);
        await using AccessController access = AccessController.Watch(Write("policy", "allow: read"), audit, _time);

        Write("policy", "allow: admin");
        Assert.Equal(AccessRights.Read, Poll(access, times: 1));
        Write("policy", "allow: admin", "deny: everything");
        Assert.Equal(AccessRights.Read, Poll(access, times: 10));
        Assert.Contains("policy:4: Unknown right", Assert.Single(log.Entries, entry => entry.Id == 6103).Text);
        File.Delete(At("policy"));
        Assert.False(access.Reload());
        Assert.Equal(AccessRights.Read, Poll(access));

        Write("policy", "allow: write");
        Assert.Equal(AccessRights.Write, Poll(access));
        Assert.Equal([6102, 6103, 6103, 6102], log.Entries.Select(entry => entry.Id));
    }

    private string At(string name) => Path.Combine(_root.FullName, name);

    private string Write(string name, params string[] rules)
    {
        File.WriteAllText(At(name), YamlOf(rules));
        File.SetLastWriteTimeUtc(At(name), DateTime.UnixEpoch);
        return At(name);
    }

    private AccessRights Poll(AccessController access, int times = 2)
    {
        for (int i = 0; i < times; i++)
        {
            _time.Advance(PolicyFileWatcher.Interval);
        }

        return access.Policy.RightsOf(Ana, "kv").Common(KeyRange.All);
    }
}
