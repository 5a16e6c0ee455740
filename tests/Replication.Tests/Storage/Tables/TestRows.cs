using System.Text;
using Replication.Storage.Engine;
using Replication.Storage.Tables;

namespace Replication.Tests.Storage.Tables;

/// <summary>Writes and reads rows below the engine. Each row has its key as its value.</summary>
internal static class TestRows
{
    public static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    public static byte[] FieldsOf(int valueBytes) =>
        Row.WriteFields(new byte[Row.MaxFieldBytes], valueBytes, default, default, default).ToArray();

    public static byte[] PayloadOf(string value) => [.. FieldsOf(value.Length), .. Bytes(value)];

    public static Table[] Write(TableFolder folder, IEnumerable<string> keys, bool cachesData = false)
    {
        using RunWriter writer =
            new(folder, folder.Generation) { CachesData = cachesData, BuildsHashIndex = cachesData };
        foreach (string key in keys)
        {
            writer.Add(Bytes(key), PayloadOf(key));
        }

        return writer.Finish().Tables;
    }

    /// <summary>Looks for a key, and checks that a row that is found is the right one.</summary>
    public static Lookup Find(Table[] run, string key, ReadMode mode = ReadMode.Cached)
    {
        Lookup result = Table.Find(run, Bytes(key), BloomFilter.HashOf(Bytes(key)), mode, out byte[]? entry);
        Assert.Equal(result == Lookup.Found ? Block.NewEntry(Bytes(key), PayloadOf(key)) : null, entry);
        return result;
    }

    public static List<string> Scan(Cursor cursor, string start = "")
    {
        List<string> keys = [];
        for (bool hasRow = cursor.Seek(Bytes(start)); hasRow; hasRow = cursor.MoveNext())
        {
            keys.Add(Encoding.ASCII.GetString(cursor.Key));
        }

        return keys;
    }
}
