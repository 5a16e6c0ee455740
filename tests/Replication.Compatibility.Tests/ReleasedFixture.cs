using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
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
    }

    public static TheoryData<string> Names => [.. new DirectoryInfo(Archives).GetFiles().Select(file => file.Name)];

    public static TheoryData<string> Recoveries => NamesIn("recovery");

    public ClusterManifest Manifest => field ??= ReadManifest<ClusterManifest>();

    public string KeyPath => PathOf(ClusterManifest.KeyFileName);

    public static TheoryData<string> NamesIn(string folder) =>
        [.. new DirectoryInfo(Path.Combine(Archives, folder)).GetFiles().Select(file => $"{folder}/{file.Name}")];

    /// <summary>Opens a situation of release 0.5.</summary>
    public static ReleasedFixture Situation(string name) => new($"255ae747/{name}.tar.gz");

    public T ReadManifest<T>() => JsonSerializer.Deserialize<T>(File.ReadAllText(PathOf(ClusterManifest.FileName)))!;

    public string PathOf(string name) => Path.Combine(_root, name);

    public FixtureNodes Nodes(string folder, int minute = 10) =>
        new(PathOf(folder), minute) { KeyPath = File.Exists(KeyPath) ? KeyPath : null };

    public string[] HashFiles() =>
    [
        .. Directory.GetFiles(_root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Where(path => Path.GetFileName(path) != "lock")
            .Select(path => $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}"),
    ];

    public void Dispose() => Directory.Delete(_root, recursive: true);
}
