using System.Buffers;

namespace Replication.Codecs;

/// <summary>An output that can send large values from where they are.</summary>
internal interface IGatheringWriter : IBufferWriter<byte>
{
    /// <summary>From this size, a copy costs more than another write.</summary>
    const int MinBytes = 64 << 10;

    /// <summary>Adds bytes that stay unchanged until they are sent.</summary>
    void Gather(ReadOnlyMemory<byte> bytes);
}
