using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Replication.Primitives;

namespace Replication.Tests.Primitives;

/// <summary>The pool is shared, so each test has a size that nothing else uses.</summary>
public sealed class PooledBufferTests
{
    [Fact]
    public void Memory_is_valid_until_its_last_user_releases_any_slice()
    {
        Memory<byte> memory = PooledBuffer.Rent(9 << 20);
        memory.Span.Fill(7);
        PooledBuffer.Retain(memory[5..]);

        PooledBuffer.Release(memory);
        Assert.False(memory.Span.ContainsAnyExcept((byte)7));
        ReadOnlySpan<byte> stale = memory.Span;
        PooledBuffer.Release(memory[..1]);

        Assert.False(stale.ContainsAnyExcept(PooledBuffer.Poison));
        Assert.Throws<InvalidOperationException>(() => memory.ToArray());
        Assert.Throws<InvalidOperationException>(() => PooledBuffer.Retain(memory));
        Assert.Throws<InvalidOperationException>(() => PooledBuffer.Release(memory));
    }

    [Fact]
    public void An_array_is_lent_again_and_the_earlier_loan_stays_invalid()
    {
        Memory<byte> first = PooledBuffer.Rent(11 << 20);
        ref byte start = ref MemoryMarshal.GetReference(first.Span);
        PooledBuffer.Release(first);

        Memory<byte> second = PooledBuffer.Rent((11 << 20) + 1);

        Assert.True(Unsafe.AreSame(ref start, ref MemoryMarshal.GetReference(second.Span)));
        Assert.Throws<InvalidOperationException>(() => first.ToArray());
    }

    [Fact]
    public void A_collection_frees_the_idle_arrays_beyond_64_MiB()
    {
        const int Bytes = 14 << 20;
        Array.ForEach(RentEight(), memory => PooledBuffer.Release(memory));
        GC.Collect();
        long before = GC.GetAllocatedBytesForCurrentThread();

        _ = RentEight();

        // Other tests return buffers too, which may displace those that were kept.
        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / Bytes, 4, 8);

        static Memory<byte>[] RentEight() => [.. Enumerable.Range(0, 8).Select(_ => PooledBuffer.Rent(Bytes))];
    }

    [Fact]
    public void At_most_a_fifth_of_an_array_is_unused()
    {
        Random random = new(1);
        for (int i = 0; i < 200; i++)
        {
            int length = 64 + random.Next(1 << random.Next(1, 19));
            Memory<byte> memory = PooledBuffer.Rent(length);

            Assert.Equal(length, memory.Length);
            Assert.InRange(PooledBuffer.FootprintOf(memory), length, length * 5 / 4);
            PooledBuffer.Release(memory);
        }
    }
}
