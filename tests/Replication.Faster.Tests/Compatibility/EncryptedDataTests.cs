using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json;
using Replication.Hosting;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Node 1 is encrypted, and the others are plain. See docs/contribute/formats.md.</summary>
public sealed class EncryptedDataTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("replication-encrypted-").FullName;

    private string KeyPath => Path.Combine(_root, "test-keys.txt");

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task A_directory_of_an_earlier_release_is_converted_and_encrypted_in_one_start()
    {
        Extract("9b31b873.tar.gz");
        KeyFile.Create(KeyPath);

        await RunAsync(day: 1);

        if (Environment.GetEnvironmentVariable("ENCRYPTED_FIXTURE") is { } path)
        {
            await using GZipStream archive = new(File.Create(path), CompressionLevel.SmallestSize);
            await TarFile.CreateFromDirectoryAsync(_root, archive, includeBaseDirectory: false);
        }
    }

    [Fact]
    public async Task The_stored_format_opens()
    {
        Extract("encrypted/format1.tar.gz");
        await RunAsync(day: 1.01);
    }

    private async Task RunAsync(double day)
    {
        var manifest = JsonSerializer.Deserialize<FixtureManifest>(File.ReadAllText(Path.Combine(_root, ManifestName)));
        await using (FixtureCluster cluster = new(_root, day) { Configure = Configure })
        {
            await cluster.StartAsync();
            await Wait.UntilAsync(() => !(cluster.Hosts[0] is { Encryption.HasPlainText: true, Fault: null }));

            Assert.Equal(manifest!.Contents, await ReadAllAsync(cluster.Hosts[0]));
        }

        Assert.Empty(FilesWithKeys("node1"));
        Assert.NotEmpty(FilesWithKeys("node2"));
    }

    private void Configure(ReplicaHostOptions options) =>
        options.EncryptionKey = options.NodeId == Nodes[0] ? KeyPath : null;

    // The patterns are too long to occur in ciphertext by chance.
    private IEnumerable<string> FilesWithKeys(string node) =>
        from path in Directory.GetFiles(Path.Combine(_root, node), "*", SearchOption.AllDirectories)
        let bytes = File.ReadAllBytes(path)
        where bytes.AsSpan().IndexOf(Key(200)) >= 0 || bytes.AsSpan().IndexOf("ABCDEFGH"u8) >= 0
        select path;

    private void Extract(string fixture)
    {
        string path = Path.Combine(AppContext.BaseDirectory, "Compatibility", "fixtures", fixture);
        using GZipStream archive = new(File.OpenRead(path), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, _root, overwriteFiles: true);
    }
}
