using System.Runtime.InteropServices;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Replication.Federation.Sqlite;

/// <summary>The database file of an open connection, through SQLite's public <c>sqlite3_io_methods</c>.</summary>
/// <remarks>The file must not be opened in any other way. Closing such a descriptor would release every POSIX lock
/// of the process on it, including those of the application's own connections.</remarks>
internal readonly unsafe partial struct FileHandle
{
    private const string Library = "e_sqlite3";
    private const int FilePointerControl = 7, HasMovedControl = 20, SharedLock = 1;
    private const int ReadMethod = 2, LockMethod = 7, CheckReservedLockMethod = 9;
    private const int ReadVersionOffset = 19, WalVersion = 2;

    private readonly sqlite3 _database;
    private readonly nint** _file;

    public FileHandle(SqliteConnection connection)
    {
        nint** file;
        _database = connection.Handle!;
        Check(FileControl(_database, null, FilePointerControl, &file));
        _file = file;
    }

    /// <summary>Gets false if the application has replaced the driver's SQLite library with another.</summary>
    public static bool IsSupported => raw.GetNativeLibraryName() == Library;

    /// <summary>Gets the path without symbolic links, from which SQLite derives the names of its other files.</summary>
    public string Path => raw.sqlite3_db_filename(_database, "main").utf8_to_string();

    public bool HasMoved()
    {
        int hasMoved = 0;
        return FileControl(_database, null, HasMovedControl, &hasMoved) == raw.SQLITE_OK && hasMoved != 0;
    }

    public bool IsInWalMode()
    {
        byte version = 0;
        int code = ((delegate* unmanaged[Cdecl]<void*, byte*, int, long, int>)(*_file)[ReadMethod])(
            _file, &version, 1, ReadVersionOffset);
        Check(code == raw.SQLITE_IOERR_SHORT_READ ? raw.SQLITE_OK : code);
        return version == WalVersion;
    }

    /// <summary>Tells whether a write transaction is open. Outside WAL mode only.</summary>
    public bool HasWriter()
    {
        int isReserved = 0;
        Check(((delegate* unmanaged[Cdecl]<void*, int*, int>)(*_file)[CheckReservedLockMethod])(_file, &isReserved));
        return isReserved != 0;
    }

    /// <summary>Takes the lock that every reader holds, without opening the WAL. Closing releases it.</summary>
    public bool TryLockShared()
    {
        int code = ((delegate* unmanaged[Cdecl]<void*, int, int>)(*_file)[LockMethod])(_file, SharedLock);
        Check(code == raw.SQLITE_BUSY ? raw.SQLITE_OK : code);
        return code == raw.SQLITE_OK;
    }

    private static void Check(int code) => SqliteException.ThrowExceptionForRC(code, null);

    [LibraryImport(Library, EntryPoint = "sqlite3_file_control")]
    [UnmanagedCallConv(CallConvs = [typeof(System.Runtime.CompilerServices.CallConvCdecl)])]
    private static partial int FileControl(SafeHandle database, byte* schema, int operation, void* argument);
}
