using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json;
using Replication.Compatibility.Tests.Support;

namespace Replication.Compatibility.Tests;

/// <summary>A temporary copy of an archive that write-fixture made. See docs/contribute/formats.md.</summary>
internal sealed class ReleasedFixture : IDisposable
{
    private static readonly string Archives = Path.Combine(AppContext.BaseDirectory, "fixtures");
    private readonly string _root = Directory.CreateTempSubdirectory("replication-released-").FullName;

    public ReleasedFixture(string name)
    {
        using GZipStream archive = new(File.OpenRead(Path.Combine(Archives, name)), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, _root, overwriteFiles: false);
        Manifest = JsonSerializer.Deserialize<ClusterManifest>(File.ReadAllText(PathOf(ClusterManifest.FileName)))!;
    }

    public static TheoryData<string> Names => [.. new DirectoryInfo(Archives).GetFiles().Select(file => file.Name)];

    public static TheoryData<string> Recoveries =>
        [.. new DirectoryInfo(Path.Combine(Archives, "recovery")).GetFiles().Select(file => $"recovery/{file.Name}")];

    public ClusterManifest Manifest { get; }

    public string KeyPath => PathOf(ClusterManifest.KeyFileName);

    public string PathOf(string name) => Path.Combine(_root, name);

    public FixtureNodes Nodes(string folder, int minute = 10) =>
        new(PathOf(folder), minute) { KeyPath = File.Exists(KeyPath) ? KeyPath : null };

    public void Dispose() => Directory.Delete(_root, recursive: true);
}
