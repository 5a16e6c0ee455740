using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Replication.Federation.Sqlite;

/// <summary>Opens a database for one read without hindering its owner. Blocks. Thread-safe.</summary>
/// <remarks>Even a read-only connection creates missing -wal and -shm files. They would belong to the reader's user,
/// and the owner could no longer write. Nobody can delete them while a shared lock is held, so a read takes that lock
/// first, and then looks whether they exist.</remarks>
internal sealed class SqliteFile(string path)
{
    private const int LockTimeoutSeconds = 5, InstructionsPerCheck = 10_000;

    // Sources of different tables often share a file.
    private static readonly ConcurrentDictionary<string, StrongBox<int>> ReadsByPath = new();

    private readonly StrongBox<int> _reads = ReadsByPath.GetOrAdd(path, _ => new());

    /// <summary>Runs a read, which may be repeated, on one state of the database.</summary>
    public T Read<T>(Func<SqliteConnection, T> read, Func<bool> isStopped)
    {
        while (true)
        {
            using SqliteConnection connection = Open(path, isStopped);
            if (!FileHandle.IsSupported)
            {
                return read(connection);
            }

            FileHandle file = new(connection);
            Lock(file, isStopped);
            try
            {
                if (file.IsInWalMode() && IsIdle(file.Path))
                {
                    // This mode uses no other file and takes no lock. The result counts if the owner stayed away.
                    using SqliteConnection alone =
                        Open($"file:{Uri.EscapeDataString(file.Path)}?immutable=1", isStopped);
                    if (file.HasMoved())
                    {
                        continue;
                    }

                    if (TryReadWhileIdle(() => read(alone), file.Path, out T result))
                    {
                        return result;
                    }
                }

                // The transaction keeps the lock between statements. The pragma starts it without loading the schema.
                using SqliteCommand begin = new("BEGIN; PRAGMA schema_version", connection);
                begin.ExecuteNonQuery();
                return read(connection);
            }
            finally
            {
                connection.Close();
                Interlocked.Decrement(ref _reads.Value);
            }
        }
    }

    private static SqliteConnection Open(string dataSource, Func<bool> isStopped)
    {
        SqliteConnection connection = new(new SqliteConnectionStringBuilder
        {
            DataSource = dataSource,
            Mode = SqliteOpenMode.ReadOnly,
            Pooling = false,
            DefaultTimeout = LockTimeoutSeconds,
        }.ToString());
        connection.Open();
        raw.sqlite3_progress_handler(connection.Handle, InstructionsPerCheck, _ => isStopped() ? 1 : 0, null);
        return connection;
    }

    private static bool TryReadWhileIdle<T>(Func<T> read, string path, out T result)
    {
        try
        {
            result = read();
            return IsIdle(path);
        }
        catch (Exception e) when (e is SqliteException or ReplicationException or NotSupportedException)
        {
            // A checkpoint during the read makes the file look damaged.
            if (IsIdle(path))
            {
                throw;
            }

            result = default!;
            return false;
        }
    }

    /// <summary>Tells whether the main file holds all data, because nobody has the WAL open.</summary>
    private static bool IsIdle(string path)
    {
        // A connection creates the -wal file, then the -shm file, and only then writes.
        FileInfo wal = new($"{path}-wal");
        if (!wal.Exists || File.Exists($"{path}-shm"))
        {
            return !wal.Exists;
        }

        return wal.Length == 0 ? true : throw new ReplicationException(
            "The SQLite database has a -wal file but no -shm file, which a reader must not create. "
                + "Open the database once as the user who owns it.");
    }

    private void Lock(FileHandle file, Func<bool> isStopped)
    {
        long start = Stopwatch.GetTimestamp();
        while (!TryLock(file))
        {
            if (isStopped() || Stopwatch.GetElapsedTime(start).TotalSeconds > LockTimeoutSeconds)
            {
                throw new SqliteException("SQLite Error 5: 'database is locked'.", raw.SQLITE_BUSY);
            }

            Thread.Sleep(2);
        }
    }

    // The connections of a process share one lock, and join it without noticing a waiting writer. If reads kept
    // overlapping, that writer would never commit.
    private bool TryLock(FileHandle file)
    {
        lock (_reads)
        {
            if ((Volatile.Read(ref _reads.Value) > 0 && file.HasWriter()) || !file.TryLockShared())
            {
                return false;
            }

            Interlocked.Increment(ref _reads.Value);
            return true;
        }
    }
}
