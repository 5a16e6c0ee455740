using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace Replication.Storage.Engine.Tree;

/// <summary>Has the processor fetch memory that is needed a little later, without waiting for it.</summary>
/// <remarks>
/// By profiles it does wait to learn where a page lies, and for several at once only if few instructions stand between
/// them: what lies all over the memory is fetched in a loop that does nothing else. Where the runtime
/// offers no such instruction, and where an object moves meanwhile, nothing is gained and nothing lost.
/// </remarks>
internal static class Prefetch
{
    /// <summary>So many things that are fetched together stay in the caches until their turn.</summary>
    public const int TogetherMax = 64;

    private const int LineBytes = 64;
    private const int SmallBytes = 32;
    private const int ArrayHeadBytes = 16;

    // The processor goes on by itself behind so many.
    private const int HolderBytesMax = 512;

    /// <summary>Fetches the beginning of an object; nothing of it is read.</summary>
    /// <param name="instance">The object; null for nothing.</param>
    /// <param name="bytes">How much of it.</param>
    public static void Object(object? instance, int bytes = SmallBytes) =>
        Lines(Unsafe.As<object?, nint>(ref instance), bytes);

    /// <summary>Fetches the beginning of each of some objects.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Objects(ReadOnlySpan<object?> instances, int bytes = SmallBytes)
    {
        foreach (object? instance in instances)
        {
            Object(instance, bytes);
        }
    }

    /// <summary>Fetches the beginning of an array, of which so many bytes are needed; nothing of it is read.</summary>
    public static void Bytes(byte[]? array, int count) =>
        Object(array, Math.Min(count + ArrayHeadBytes, HolderBytesMax));

    /// <summary>Fetches what a reference points to.</summary>
    /// <typeparam name="T">What it is.</typeparam>
    /// <param name="target">The reference.</param>
    public static unsafe void At<T>(ref readonly T target)
    {
        if (Sse.IsSupported)
        {
            Sse.Prefetch0(Unsafe.AsPointer(ref Unsafe.AsRef(in target)));
        }
    }

    /// <summary>Keeps the compiler from dropping reads that are made only to bring memory into the caches.</summary>
    /// <param name="read">A number that depends on them all.</param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static void Keep(int read) => _ = read;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static unsafe void Lines(nint address, int bytes)
    {
        if (!Sse.IsSupported || address == 0)
        {
            return;
        }

        for (int at = 0; at < bytes; at += LineBytes)
        {
            Sse.Prefetch0((byte*)address + at);
        }

        // Objects begin anywhere in a line, so that most end in one more.
        Sse.Prefetch0((byte*)address + bytes - 1);
    }

    /// <summary>Room on the stack for objects that are found in one loop, and fetched in the next.</summary>
    /// <typeparam name="T">What they are.</typeparam>
    [InlineArray(TogetherMax)]
    public struct Together<T>
        where T : class
    {
        private T? _first;
    }
}
