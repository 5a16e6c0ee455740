using System.IO.Compression;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Linking;

/// <summary>Splits link messages, and joins those of one stream.</summary>
internal sealed class LinkFragments
{
    /// <summary>Four times the largest revision.</summary>
    public const int MaxMessageBytes = 256 << 20;

    /// <summary>Small enough that the streams of a connection take turns.</summary>
    public const int FragmentBytes = 60 << 10;

    private byte[]? _message;
    private long _missing;

    public bool IsPartial => _missing > 0;

    /// <summary>Gets the size of a fragment and of those that follow it in its message, before compression.</summary>
    public static long BytesFrom(LinkFragment fragment) => PlainBytesOf(fragment) + fragment.Remaining;

    public static IEnumerable<LinkFragment> Split(ReadOnlyMemory<byte> message)
    {
        do
        {
            ReadOnlyMemory<byte> data = message[..Math.Min(message.Length, FragmentBytes)];
            message = message[data.Length..];
            yield return new LinkFragment { Data = ApiConversions.Wrap(data), Remaining = (uint)message.Length };
        }
        while (!message.IsEmpty);
    }

    /// <summary>Adds a fragment, and returns whether it completes a message. The caller owns that message.</summary>
    public bool TryJoin(LinkFragment fragment, out ReadOnlyMemory<byte> message)
    {
        long rest = BytesFrom(fragment);
        if (IsPartial ? rest != _missing : rest > MaxMessageBytes)
        {
            throw new LinkException(
                LinkError.Invalid, $"A link message is inconsistent or exceeds {MaxMessageBytes} bytes.");
        }

        message = fragment.Data.Memory;
        if (IsPartial || fragment.Remaining > 0 || fragment.PlainBytes > 0)
        {
            byte[] whole = _message ?? GC.AllocateUninitializedArray<byte>((int)rest);
            Unpack(fragment, whole.AsSpan(whole.Length - (int)rest, (int)PlainBytesOf(fragment)));
            _missing = fragment.Remaining;
            _message = IsPartial ? whole : null;
            message = whole;
        }

        return !IsPartial;
    }

    private static long PlainBytesOf(LinkFragment fragment) =>
        fragment.PlainBytes > 0 ? fragment.PlainBytes : fragment.Data.Length;

    private static void Unpack(LinkFragment fragment, Span<byte> plain)
    {
        if (fragment.PlainBytes == 0)
        {
            fragment.Data.Span.CopyTo(plain);
        }
        else if (!BrotliDecoder.TryDecompress(fragment.Data.Span, plain, out int written) || written != plain.Length)
        {
            throw new LinkException(
                LinkError.Invalid, $"A fragment of a link message does not decompress to its {plain.Length} bytes.");
        }
    }
}
