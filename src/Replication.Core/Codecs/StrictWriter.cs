using System.Buffers;
using System.Text;
using MessagePack;

namespace Replication.Codecs;

/// <summary>Writes MessagePack in its shortest encodings, straight into an output.</summary>
/// <remarks>The package's writer has a buffer of its own, which would copy every value once more. This one never asks
/// for more space than it fills, as <c>ExactBufferWriter</c> requires. Pass it by reference, and call
/// <see cref="Flush"/> before anything else uses the output.</remarks>
internal ref struct StrictWriter(IBufferWriter<byte> output)
{
    private Span<byte> _free;
    private int _pending;

    public void WriteNil() => WriteCode(MessagePackCode.Nil);

    public void Write(bool value) => WriteCode(value ? MessagePackCode.True : MessagePackCode.False);

    public void Write(long value)
    {
        int size;
        while (!MessagePackPrimitives.TryWriteInt64(_free, value, out size))
        {
            Reserve(MessagePackSize.OfInteger(value));
        }

        Advance(size);
    }

    public void Write(ulong value)
    {
        int size;
        while (!MessagePackPrimitives.TryWriteUInt64(_free, value, out size))
        {
            Reserve(MessagePackSize.OfInteger(long.CreateSaturating(value)));
        }

        Advance(size);
    }

    public void WriteArrayHeader(int count)
    {
        MessagePackPrimitives.TryWriteArrayHeader(GetSpan(MessagePackSize.OfArrayHeader(count)), count, out int size);
        Advance(size);
    }

    /// <summary>Writes the header of a binary value. That many raw bytes must follow.</summary>
    public void WriteBinHeader(int length)
    {
        MessagePackPrimitives.TryWriteBinHeader(
            GetSpan(MessagePackSize.OfBytes(length) - length), length, out int size);
        Advance(size);
    }

    /// <summary>Writes a binary value.</summary>
    public void Write(scoped ReadOnlySpan<byte> bytes)
    {
        MessagePackPrimitives.TryWriteBinary(GetSpan(MessagePackSize.OfBytes(bytes.Length)), bytes, out int size);
        Advance(size);
    }

    /// <summary>Writes a binary value that stays unchanged until the output is sent.</summary>
    public void WriteLent(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length >= IGatheringWriter.MinBytes && output is IGatheringWriter gathering)
        {
            WriteBinHeader(bytes.Length);
            Flush();
            gathering.Gather(bytes);
        }
        else
        {
            Write(bytes.Span);
        }
    }

    /// <summary>Writes a binary value, or nil for null.</summary>
    public void Write(byte[]? bytes)
    {
        if (bytes is null)
        {
            WriteNil();
        }
        else
        {
            Write(bytes.AsSpan());
        }
    }

    /// <summary>Writes a string, or nil for null. An unpaired surrogate becomes U+FFFD.</summary>
    public void Write(string? text) => Write(text, Encoding.UTF8);

    /// <summary>Writes a string, or nil for null.</summary>
    /// <exception cref="ArgumentException">The text contains an unpaired surrogate. Nothing was written.</exception>
    public void WriteText(string? text) => Write(text, StrictText.Utf8);

    /// <summary>Copies bytes without encoding them.</summary>
    public void WriteRaw(scoped ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(GetSpan(bytes.Length));
        Advance(bytes.Length);
    }

    /// <summary>Returns space for at least that many bytes. <see cref="Advance"/> adds them to the output.</summary>
    public Span<byte> GetSpan(int size)
    {
        if (_free.Length < size)
        {
            Reserve(size);
        }

        return _free;
    }

    public void Advance(int count)
    {
        _free = _free[count..];
        _pending += count;
    }

    /// <summary>Commits the written bytes to the output. The writer remains usable.</summary>
    public void Flush()
    {
        if (_pending > 0)
        {
            output.Advance(_pending);
        }

        _free = default;
        _pending = 0;
    }

    private void Write(string? text, Encoding utf8)
    {
        if (text is null)
        {
            WriteNil();
            return;
        }

        int length = utf8.GetByteCount(text);
        Span<byte> space = GetSpan(MessagePackSize.OfText(length));
        MessagePackPrimitives.TryWriteStringHeader(space, length, out int header);
        Advance(header + utf8.GetBytes(text, space[header..]));
    }

    private void WriteCode(byte code)
    {
        GetSpan(1)[0] = code;
        Advance(1);
    }

    private void Reserve(int size)
    {
        Flush();
        _free = output.GetSpan(size);
    }
}
