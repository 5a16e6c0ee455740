using System.Globalization;
using System.Text;

namespace Replication.Load.Valkey;

/// <summary>Reads the replies of a Valkey connection. An error reply throws.</summary>
internal sealed class ValkeyReplies(Stream source)
{
    private byte[] _text = new byte[1024];

    /// <summary>Reads an integer, or the count that starts an array.</summary>
    public long ReadNumber() => long.Parse(ReadLine()[1..], CultureInfo.InvariantCulture);

    /// <summary>Reads a simple or a bulk string, which is valid until the next call.</summary>
    public ReadOnlySpan<byte> ReadText()
    {
        ReadOnlySpan<byte> line = ReadLine();
        if (line[0] != '$')
        {
            return line[1..];
        }

        int length = int.Parse(line[1..], CultureInfo.InvariantCulture);
        _text = _text.Length < length + 2 ? new byte[length + 2] : _text;
        source.ReadExactly(_text, 0, length + 2);
        return _text.AsSpan(0, length);
    }

    /// <summary>Reads the replies to MULTI, some writes, EXEC, WAIT and WAITAOF, and throws unless the primary and a
    /// replica have flushed all writes.</summary>
    public void ConfirmBatch(int writes)
    {
        for (int i = 0; i <= writes; i++)
        {
            ReadText();
        }

        long executed = ReadNumber();
        for (int i = 0; i < executed; i++)
        {
            ReadText();
        }

        (_, _, long primaries, long replicas) = (ReadNumber(), ReadNumber(), ReadNumber(), ReadNumber());
        if (executed != writes || primaries < 1 || replicas < 1)
        {
            throw new InvalidOperationException($"Valkey executed {executed} of {writes} writes, "
                + $"and flushed them on {primaries} primaries and {replicas} replicas.");
        }
    }

    private ReadOnlySpan<byte> ReadLine()
    {
        int length = 0;
        for (int next = source.ReadByte(); next != '\n'; next = source.ReadByte())
        {
            _text[length++] = next >= 0 ? (byte)next : throw new EndOfStreamException("Valkey closed the connection.");
        }

        ReadOnlySpan<byte> line = _text.AsSpan(0, length - 1);
        return line[0] != '-' ? line
            : throw new InvalidOperationException($"Valkey replied {Encoding.UTF8.GetString(line)}");
    }
}
