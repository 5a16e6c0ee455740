using System.Buffers.Binary;
using System.Text.Json;
using MessagePack;
using Replication.Codecs;
using Replication.Geo.State;

namespace Replication.Backup.Format;

/// <summary>Reads the origin of a store from the start of its full copy, so that a client needs no engine for it.
/// </summary>
/// <remarks>It reads only what release 0.2 already wrote: the header of <c>KeyValueStateForm</c> and the first fields
/// of <c>StoreHead</c>. Later formats append to those.</remarks>
internal static class StoredOrigin
{
    private const int HeaderBytes = 24;

    /// <exception cref="BackupException">The file does not start with the state of a store.</exception>
    public static CopyOrigin Read(byte[] state, string file)
    {
        try
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(state.AsSpan(HeaderBytes));
            StrictReader head = new(state.AsMemory(HeaderBytes + sizeof(int), length));
            if (NumberList.Read(ref head) is not [long revision, long oldest, _, long oldestTime, ..]
                || NumberList.Read(ref head) is not { Length: > 0 } epochs || epochs.Length % 3 != 0)
            {
                throw Damaged(file, cause: null);
            }

            // The holds and the end of the history come before the links, which format 2 lacks.
            NumberList.Read(ref head);
            head.ReadBytesSpan();
            GeoState? geo =
                head.End ? null : JsonSerializer.Deserialize(head.ReadBytesSpan(), LinkJson.Default.GeoState);
            return CopyOrigin.Of(
                HistoryEpoch.FromNumbers(epochs), revision, geo ?? GeoState.None, knownEpoch: 0,
                new(oldest, oldestTime));
        }
        catch (Exception error)
            when (error is ArgumentOutOfRangeException or MessagePackSerializationException or JsonException)
        {
            throw Damaged(file, error);
        }
    }

    private static BackupException Damaged(string file, Exception? cause) =>
        new(BackupError.Damaged, $"File '{file}' does not start with the state of a store. Use another backup.", cause)
        {
            File = file,
        };
}
