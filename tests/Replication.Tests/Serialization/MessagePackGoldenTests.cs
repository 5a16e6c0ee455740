using System.Buffers;
using System.Globalization;
using System.Text;
using MessagePack;
using Replication.Codecs;

namespace Replication.Tests.Serialization;

/// <summary>Bytes against those of an independent implementation: see generate-golden.py.</summary>
public sealed class MessagePackGoldenTests
{
    [Fact]
    public void Every_value_is_written_as_the_independent_implementation_writes_it()
    {
        var rows = Rows().Where(row => IsStored(row.Kind))
            .Where(row => row.Kind != "arrayheader" || int.TryParse(row.Value, out _)).ToList();
        foreach ((string kind, string value, byte[] expected) in rows)
        {
            // This output also fails if the writer asks for more space than it fills.
            ExactBufferWriter output = new();
            output.Begin(expected.Length);
            Write(output, kind, value);
            byte[] written = output.Take();
            Assert.True(
                written.SequenceEqual(expected),
                $"{kind} {value}: wrote {Shown(written)}, expected {Shown(expected)}.");
        }

        Assert.True(rows.Count > 400, $"Only {rows.Count} values were compared.");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(7)]
    public void Every_value_of_the_independent_implementation_is_read_to_its_end(int segmentBytes)
    {
        var rows = Rows().Where(row => IsStored(row.Kind) && row.Kind != "arrayheader").ToList();
        foreach ((string kind, string value, byte[] encoded) in rows)
        {
            StrictReader reader = segmentBytes == 0 ? new(encoded) : new(Segments.Split(encoded, segmentBytes));
            AssertRead(ref reader, kind, value);
            Assert.True(reader.End, $"{kind} {value}: {reader.Consumed} of {encoded.Length} bytes were read.");
        }

        Assert.True(rows.Count > 400, $"Only {rows.Count} values were compared.");
    }

    [Fact]
    public void An_array_header_is_believed_only_if_its_elements_can_follow()
    {
        var rows = Rows().Where(row => row is { Kind: "arrayheader", Value: not "0" }).ToList();
        Assert.NotEmpty(rows);
        foreach ((_, string value, byte[] encoded) in rows)
        {
            Assert.Throws<MessagePackSerializationException>(() => new StrictReader(encoded).ReadArrayHeader());
            if (uint.Parse(value, CultureInfo.InvariantCulture) is <= 65536 and uint count)
            {
                Assert.Equal((int)count, new StrictReader((byte[])[.. encoded, .. new byte[count]]).ReadArrayHeader());
            }
        }
    }

    // Our formats have none of these.
    private static bool IsStored(string kind) => kind is not ("float" or "double" or "mapheader" or "ext");

    private static void Write(IBufferWriter<byte> output, string kind, string value)
    {
        StrictWriter writer = new(output);
        switch (kind)
        {
            case "nil":
                writer.WriteNil();
                break;
            case "bool":
                writer.Write(bool.Parse(value));
                break;
            case "int" when long.TryParse(value, CultureInfo.InvariantCulture, out long signed):
                writer.Write(signed);
                break;
            case "int":
                writer.Write(ulong.Parse(value, CultureInfo.InvariantCulture));
                break;
            case "str" or "text":
                writer.WriteText(Text(kind, value));
                break;
            case "bin":
                writer.Write(Enumerable.Repeat((byte)0x5a, Count(value)).ToArray().AsSpan());
                break;
            case "array":
                writer.WriteArrayHeader(Count(value));
                for (int i = 0; i < Count(value); i++)
                {
                    writer.WriteNil();
                }

                break;
            case "arrayheader":
                writer.WriteArrayHeader(Count(value));
                break;
            default:
                throw new InvalidOperationException($"The golden file holds a kind that no test knows: {kind}.");
        }

        writer.Flush();
    }

    private static void AssertRead(ref StrictReader reader, string kind, string value)
    {
        switch (kind)
        {
            case "nil":
                Assert.Equal(MessagePackType.Nil, reader.NextMessagePackType);
                Assert.True(reader.TryReadNil());
                break;
            case "bool":
                Assert.Equal(bool.Parse(value), reader.ReadBoolean());
                break;
            case "int" when long.TryParse(value, CultureInfo.InvariantCulture, out long signed):
                Assert.Equal(signed, reader.ReadInt64());
                break;
            case "int":
                Assert.Equal(ulong.Parse(value, CultureInfo.InvariantCulture), reader.ReadUInt64());
                break;
            case "str" or "text":
                Assert.Equal(Text(kind, value), reader.ReadString());
                break;
            case "bin":
                byte[] expected = [.. Enumerable.Repeat((byte)0x5a, Count(value))];
                Assert.True(reader.ReadBytesSpan().SequenceEqual(expected));
                break;
            case "array":
                Assert.Equal(Count(value), reader.ReadArrayHeader());
                for (int i = 0; i < Count(value); i++)
                {
                    reader.ReadNil();
                }

                break;
            default:
                throw new InvalidOperationException($"The golden file holds a kind that no test knows: {kind}.");
        }
    }

    private static IEnumerable<(string Kind, string Value, byte[] Bytes)> Rows()
    {
        string path = Path.Combine(AppContext.BaseDirectory, "Serialization", "messagepack-golden.txt");
        foreach (string line in File.ReadLines(path))
        {
            string[] columns = line.Split('\t');
            yield return (columns[0], columns[1], Expanded(columns[2]));
        }
    }

    private static string Text(string kind, string value) => kind == "str"
        ? new string('a', Count(value))
        : Encoding.BigEndianUnicode.GetString(Convert.FromHexString(value));

    private static int Count(string value) =>
        int.Parse(value[(value.IndexOf('*', StringComparison.Ordinal) + 1)..], CultureInfo.InvariantCulture);

    private static byte[] Expanded(string hex)
    {
        List<byte> bytes = [];
        for (int i = 0; i < hex.Length;)
        {
            byte b = Convert.ToByte(hex.Substring(i, 2), 16);
            i += 2;
            int times = 1;
            if (i < hex.Length && hex[i] == '*')
            {
                int end = hex.IndexOf('.', i);
                times = int.Parse(hex.AsSpan(i + 1, end - i - 1), NumberStyles.None, CultureInfo.InvariantCulture);
                i = end + 1;
            }

            bytes.AddRange(Enumerable.Repeat(b, times));
        }

        return [.. bytes];
    }

    private static string Shown(ReadOnlySpan<byte> bytes) =>
        Convert.ToHexString(bytes[..Math.Min(bytes.Length, 32)]) + $" ({bytes.Length} bytes)";
}
