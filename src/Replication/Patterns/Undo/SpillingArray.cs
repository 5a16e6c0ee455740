using System.Runtime.InteropServices;
using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>An array without an end, whose first items are in memory and the others in a temporary file. An item that
/// was never set has the default value.</summary>
internal sealed class SpillingArray<T>(int itemsInMemory) : IDisposable
    where T : unmanaged
{
    private T[] _memory = [];
    private FileStream? _file;

    public T this[long index]
    {
        get
        {
            if (index < itemsInMemory || _file is null)
            {
                return index < _memory.Length ? _memory[index] : default;
            }

            T item = default;
            Span<byte> bytes = MemoryMarshal.AsBytes(new Span<T>(ref item));
            RandomAccess.Read(_file.SafeFileHandle, bytes, (index - itemsInMemory) * bytes.Length);
            return item;
        }

        set
        {
            if (index >= itemsInMemory)
            {
                _file ??= Spool.CreateFile();
                ReadOnlySpan<byte> bytes = MemoryMarshal.AsBytes(new ReadOnlySpan<T>(in value));
                RandomAccess.Write(_file.SafeFileHandle, bytes, (index - itemsInMemory) * bytes.Length);
                return;
            }

            if (index >= _memory.Length)
            {
                Array.Resize(ref _memory, (int)Math.Min(itemsInMemory, 2 * (index + 1)));
            }

            _memory[index] = value;
        }
    }

    public void Dispose() => _file?.Dispose();
}
