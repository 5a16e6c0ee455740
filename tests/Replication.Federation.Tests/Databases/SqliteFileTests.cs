using Microsoft.Data.Sqlite;
using Replication.Federation.Sqlite;

namespace Replication.Federation.Tests.Databases;

public sealed class SqliteFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("sqlite-file #%41-");
    private readonly string _path;

    public SqliteFileTests()
    {
        _path = Path.Combine(_directory.FullName, "test.db");
        Execute("PRAGMA journal_mode = wal; CREATE TABLE items (k TEXT PRIMARY KEY, v); "
            + "INSERT INTO items VALUES ('a', 0)").Dispose();
    }

    [Fact]
    public async Task A_read_creates_no_file_and_sees_the_WAL_of_a_running_owner()
    {
        string link = File.CreateSymbolicLink(Path.Combine(_directory.FullName, "link"), _path).FullName;
        await using SqliteSource source = Source(link);
        Assert.Equal("0", await source.GetStringAsync("a"));
        Assert.Empty(await source.CheckAsync());
        Assert.Equal(["link", "test.db"], _directory.GetFiles().Select(file => file.Name).Order());

        using SqliteConnection owner = Execute("UPDATE items SET v = 1");
        Assert.Equal("1", await source.GetStringAsync("a"));

        string copy = Path.Combine(_directory.FullName, "copy");
        File.Copy(_path, copy);
        File.Copy($"{_path}-wal", $"{copy}-wal");
        Assert.Contains("no -shm",
            (await Assert.ThrowsAsync<ReplicationException>(() => Source(copy).GetStringAsync("a"))).Message);
        Assert.False(File.Exists($"{copy}-shm"));
    }

    [Fact]
    public void A_read_is_repeated_if_the_owner_comes_and_goes_meanwhile()
    {
        int attempts = 0;
        object? value = new SqliteFile(_path).Read(
            connection =>
            {
                using SqliteCommand command = new("SELECT v FROM items", connection);
                object? read = command.ExecuteScalar();
                if (++attempts == 1)
                {
                    Execute("UPDATE items SET v = 1; PRAGMA wal_checkpoint(TRUNCATE)").Dispose();
                }

                return read;
            },
            () => false);
        Assert.Equal((2, 1L), (attempts, value));
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static SqliteSource Source(string path) =>
        new(new() { Path = path, Table = "items", KeyColumn = "k", ValueColumn = "v" });

    private SqliteConnection Execute(string sql)
    {
        SqliteConnection owner = new($"Data Source={_path};Pooling=false");
        owner.Open();
        using SqliteCommand command = new($"PRAGMA synchronous = OFF; {sql}", owner);
        command.ExecuteNonQuery();
        return owner;
    }
}
