using System.Buffers;
using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>Arrays of versions that are used again. They outlive a checkpoint or a few: long enough to grow old, which
/// is what costs a garbage collector most. Callable from any thread.</summary>
internal static class VersionBlocks
{
    /// <summary>The length of those that are used again.</summary>
    public const int Length = 4096;

    /// <summary>Gets an array of exactly a length, without any version.</summary>
    public static KeyVersion?[] Rent(int length) =>
        length == Length && ArrayPool<KeyVersion?>.Shared.Rent(Length) is { Length: Length } block
            ? block
            : new KeyVersion?[length];

    /// <summary>Takes an array that nobody looks at any more.</summary>
    public static void Return(KeyVersion?[] block)
    {
        if (block.Length == Length)
        {
            ArrayPool<KeyVersion?>.Shared.Return(block, clearArray: true);
        }
    }
}
