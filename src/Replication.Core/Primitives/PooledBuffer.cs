using System.Buffers;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Replication.Primitives;

/// <summary>A pooled array with a count of its users, who find it through any slice of its memory. Thread-safe.
/// </summary>
/// <remarks><para>Each loan is a new object, whose memory throws after the last release. A user that never releases it
/// leaves the array to the garbage collector, so error paths need no cleanup.</para>
/// <para>The pool keeps only the arrays that were returned last. It holds the others weakly, until a collection.</para>
/// </remarks>
internal sealed class PooledBuffer : MemoryManager<byte>
{
    /// <summary>The runtime switch with which tests have each returned array overwritten.</summary>
    public const string PoisonSwitch = "Replication.PoisonBuffers";

    public const byte Poison = 0xDB;

    // Four sizes for each power of two, so that at most a fifth of an array is unused.
    private const int StepBits = 2;
    private const int MinBytes = 64;
    private const int MinKeptBytes = 4 << 10;

    // A log cycles through two memtables and the entries in flight. Allocating them again after a full collection
    // would cause the next one.
    private static readonly long MaxKeptBytes = Math.Min(64 << 20, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 16);
    private static readonly Lock KeptLock = new();
    private static readonly Queue<byte[]> Kept = new();
    private static long _keptBytes;

    private static readonly (Lock Lock, Stack<WeakReference<byte[]>> Arrays)[] Idle =
        [.. Enumerable.Range(0, 32 << StepBits).Select(_ => (new Lock(), new Stack<WeakReference<byte[]>>()))];

    private readonly WeakReference<byte[]> _handle;
    private readonly int _length;
    private volatile byte[]? _array;
    private int _users = 1;

    private PooledBuffer(byte[] array, WeakReference<byte[]> handle, int length) =>
        (_array, _handle, _length) = (array, handle, length);

    public static bool IsPoisoning { get; } = AppContext.TryGetSwitch(PoisonSwitch, out bool isOn) && isOn;

    private byte[] Array => _array ?? throw Returned();

    /// <summary>Lends memory that is not cleared. The caller is its first user.</summary>
    public static Memory<byte> Rent(int length)
    {
        (int size, int capacity) = SizeOf(length);
        lock (Idle[size].Lock)
        {
            while (Idle[size].Arrays.TryPop(out WeakReference<byte[]>? handle))
            {
                if (handle.TryGetTarget(out byte[]? idle))
                {
                    return new PooledBuffer(idle, handle, length).Memory;
                }
            }
        }

        byte[] array = GC.AllocateUninitializedArray<byte>(capacity);
        return new PooledBuffer(array, new(array), length).Memory;
    }

    public static bool IsPooled(ReadOnlyMemory<byte> memory) => Of(memory) is not null;

    /// <summary>Gets how many bytes stay in use while some memory is.</summary>
    public static int FootprintOf(ReadOnlyMemory<byte> memory) => Of(memory)?.Array.Length ?? memory.Length;

    /// <summary>Adds a user on behalf of an existing one, if the memory is pooled.</summary>
    public static void Retain(ReadOnlyMemory<byte> memory) => Of(memory)?.AddUsers(1);

    /// <summary>Removes a user, if the memory is pooled. The last one returns the array.</summary>
    public static void Release(ReadOnlyMemory<byte> memory) => Of(memory)?.AddUsers(-1);

    public override Span<byte> GetSpan() => Array.AsSpan(0, _length);

    public override MemoryHandle Pin(int elementIndex = 0) => Array.AsMemory(elementIndex).Pin();

    public override void Unpin()
    {
        // The handle pins the array itself.
    }

    protected override void Dispose(bool disposing)
    {
        // Only the last release ends a loan.
    }

    private static PooledBuffer? Of(ReadOnlyMemory<byte> memory) =>
        MemoryMarshal.TryGetMemoryManager<byte, PooledBuffer>(memory, out var buffer) ? buffer : null;

    private static (int Size, int Capacity) SizeOf(int length)
    {
        int last = Math.Max(length, MinBytes) - 1;
        int shift = BitOperations.Log2((uint)last) - StepBits;
        int steps = last >> shift;
        return ((shift << StepBits) + steps, (steps + 1) << shift);
    }

    private static void Keep(byte[] array)
    {
        lock (KeptLock)
        {
            Kept.Enqueue(array);
            for (_keptBytes += array.Length; _keptBytes > MaxKeptBytes;)
            {
                _keptBytes -= Kept.Dequeue().Length;
            }
        }
    }

    private static InvalidOperationException Returned() => new("A pooled buffer was used after its return.");

    private void AddUsers(int count)
    {
        int users;
        do
        {
            users = Volatile.Read(ref _users);
            if (users == 0)
            {
                throw Returned();
            }
        }
        while (Interlocked.CompareExchange(ref _users, users + count, users) != users);

        if (users + count == 0)
        {
            Return();
        }
    }

    private void Return()
    {
        byte[] array = Array;
        _array = null;
        if (IsPoisoning)
        {
            array.AsSpan().Fill(Poison);
        }

        if (array.Length >= MinKeptBytes)
        {
            Keep(array);
        }

        int size = SizeOf(_length).Size;
        lock (Idle[size].Lock)
        {
            Idle[size].Arrays.Push(_handle);
        }
    }
}
