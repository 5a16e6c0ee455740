namespace Replication.StateMachines;

/// <summary>Makes one entry of commands that wait together, where it does just what they would do one after the
/// other.</summary>
/// <remarks>Payloads and results are whole, with their <see cref="CommandEnvelope"/> and their
/// <see cref="CommandResultCode"/>.</remarks>
internal interface ICommandMerger
{
    /// <summary>Counts how many payloads, from the first on, can be one entry; at least 1.</summary>
    /// <param name="payloads">At least one; any bytes.</param>
    /// <param name="bytesMax">The most bytes that those counted have together, if they are several.</param>
    int CountMergeable(ReadOnlySpan<ReadOnlyMemory<byte>> payloads, int bytesMax);

    /// <summary>Makes the payload of that entry, which is about as large as its parts together.</summary>
    /// <param name="payloads">The parts, without stamps.</param>
    /// <param name="stamps">The <see cref="StampHeader"/> that the entry starts with, if any.</param>
    byte[] Merge(ReadOnlySpan<ReadOnlyMemory<byte>> payloads, ReadOnlySpan<byte> stamps = default);

    /// <summary>Gets what each of the commands would have been answered alone.</summary>
    /// <param name="result">The result of the entry; empty if it was not applied.</param>
    /// <param name="part">The position of the command in the entry.</param>
    ReadOnlyMemory<byte> ResultOfEach(ReadOnlyMemory<byte> result, int part);

    /// <summary>Gets the first command's part of a stamped entry's result. It depends on no state.</summary>
    ReadOnlySpan<byte> FirstResultOf(ReadOnlySpan<byte> result);

    /// <summary>Computes a command's result from that of the first one. It depends on no state.</summary>
    byte[] ResultAfter(ReadOnlySpan<byte> first, int part);
}
