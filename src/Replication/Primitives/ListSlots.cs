using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Replication.Primitives;

/// <summary>Lets a large value be made where it will lie in a list: <see cref="List{T}.Add"/> has it made on the stack
/// and copied, and the copy waits until all of its parts are written.</summary>
internal static class ListSlots
{
    /// <summary>Makes a list longer by one.</summary>
    /// <returns>The new place, which the caller fills at once.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ref T AddSlot<T>(this List<T> list)
        where T : struct
    {
        CollectionsMarshal.SetCount(list, list.Count + 1);
        return ref CollectionsMarshal.AsSpan(list)[^1];
    }
}
