using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;

namespace Replication.Generated;

[Flags]
public enum Traits
{
    None = 0,

    /// <summary>The manual does not promise that it comes back.</summary>
    Doubtful = 1,

    /// <summary>A reader can fill it through a property without a setter.</summary>
    Mutable = 2,
    Unordered = 4,
    Map = 8,
    Struct = 16,
    Union = 32,
}

/// <summary>A kind of collection or union.</summary>
/// <param name="Builder">The method of <see cref="Build"/> that creates one.</param>
/// <param name="Name">Its generic type, or null for an array.</param>
/// <param name="Traits">How it behaves.</param>
public sealed record Container(string Builder, string? Name, Traits Traits = Traits.None)
{
    public static Container List { get; } = new(nameof(Build.List), "List", Traits.Mutable);

    public static Container Array { get; } = new(nameof(Build.Array), null);

    public static Container Either { get; } = new(nameof(Build.Either), "Either", Traits.Union | Traits.Struct);

    public static Container Classified { get; } =
        new(nameof(Build.Classified), "Classified", Traits.Union | Traits.Struct);

    public static Container[] Collections { get; } =
    [
        List, Array,
        new(nameof(Build.IList), "IList", Traits.Mutable),
        new(nameof(Build.ICollection), "ICollection", Traits.Mutable),
        new(nameof(Build.IReadOnlyList), "IReadOnlyList"),
        new(nameof(Build.IReadOnlyCollection), "IReadOnlyCollection"),
        new(nameof(Build.IEnumerable), "IEnumerable"),
        new(nameof(Build.Collection), "Collection", Traits.Mutable),
        new(nameof(Build.ObservableCollection), "ObservableCollection", Traits.Mutable),
        new(nameof(Build.LinkedList), "LinkedList", Traits.Mutable),
        new(nameof(Build.PlainList), "PlainList", Traits.Mutable),
        new(nameof(Build.Queue), "Queue"),
        new(nameof(Build.ConcurrentQueue), "ConcurrentQueue"),
        new(nameof(Build.ImmutableList), "ImmutableList"),
        new(nameof(Build.ImmutableQueue), "ImmutableQueue"),
        new(nameof(Build.ImmutableArray), "ImmutableArray", Traits.Struct),
        new(nameof(Build.Stack), "Stack", Traits.Doubtful),
        new(nameof(Build.ConcurrentStack), "ConcurrentStack", Traits.Doubtful),
        new(nameof(Build.ImmutableStack), "ImmutableStack", Traits.Doubtful),
        new(nameof(Build.ReadOnlyCollection), "ReadOnlyCollection", Traits.Doubtful),
        new(nameof(Build.OwnedList), "OwnedList", Traits.Doubtful),
        new(nameof(Build.OwnedSequence), "OwnedSequence", Traits.Doubtful),
        new(nameof(Build.HashSet), "HashSet", Traits.Unordered | Traits.Mutable),
        new(nameof(Build.ISet), "ISet", Traits.Unordered | Traits.Mutable),
        new(nameof(Build.IReadOnlySet), "IReadOnlySet", Traits.Unordered),
        new(nameof(Build.SortedSet), "SortedSet", Traits.Unordered | Traits.Mutable),
        new(nameof(Build.ImmutableHashSet), "ImmutableHashSet", Traits.Unordered),
        new(nameof(Build.FrozenSet), "FrozenSet", Traits.Unordered | Traits.Doubtful),
        new(nameof(Build.ConcurrentBag), "ConcurrentBag", Traits.Unordered | Traits.Doubtful),
        new(nameof(Build.Dictionary), "Dictionary", Traits.Map | Traits.Mutable),
        new(nameof(Build.IDictionary), "IDictionary", Traits.Map | Traits.Mutable),
        new(nameof(Build.IReadOnlyDictionary), "IReadOnlyDictionary", Traits.Map),
        new(nameof(Build.SortedDictionary), "SortedDictionary", Traits.Map | Traits.Mutable),
        new(nameof(Build.OrderedDictionary), "OrderedDictionary", Traits.Map | Traits.Mutable),
        new(nameof(Build.ConcurrentDictionary), "ConcurrentDictionary", Traits.Map | Traits.Mutable),
        new(nameof(Build.ImmutableDictionary), "ImmutableDictionary", Traits.Map),
        new(nameof(Build.ReadOnlyDictionary), "ReadOnlyDictionary", Traits.Map | Traits.Doubtful),
        new(nameof(Build.OwnedMap), "OwnedMap", Traits.Map | Traits.Doubtful),
    ];

    public bool Has(Traits any) => (Traits & any) != 0;

    public string CodeOf(Shape[] arguments) => Name is null
        ? $"{arguments[0].Code}[]"
        : $"{Name}<{string.Join(", ", arguments.Select(argument => argument.Code))}>";
}

/// <summary>Creates containers. The items of a dictionary are its keys and values in turn.</summary>
/// <remarks>Where the declared type is an interface, the container is not the one that the serializer creates.
/// </remarks>
public static class Build
{
    public static T[] Array<T>(object?[] items) => System.Array.ConvertAll(items, item => (T)item!);

    public static List<T> List<T>(object?[] items) => new(Array<T>(items));

    public static IList<T> IList<T>(object?[] items) => Collection<T>(items);

    public static ICollection<T> ICollection<T>(object?[] items) => LinkedList<T>(items);

    public static IReadOnlyList<T> IReadOnlyList<T>(object?[] items) => Array<T>(items);

    public static IReadOnlyCollection<T> IReadOnlyCollection<T>(object?[] items) => ReadOnlyCollection<T>(items);

    public static IEnumerable<T> IEnumerable<T>(object?[] items) => items.Select(item => (T)item!);

    public static Collection<T> Collection<T>(object?[] items) => new(List<T>(items));

    public static ObservableCollection<T> ObservableCollection<T>(object?[] items) => new(Array<T>(items));

    public static LinkedList<T> LinkedList<T>(object?[] items) => new(Array<T>(items));

    public static PlainList<T> PlainList<T>(object?[] items) => [.. Array<T>(items)];

    public static Queue<T> Queue<T>(object?[] items) => new(Array<T>(items));

    public static ConcurrentQueue<T> ConcurrentQueue<T>(object?[] items) => new(Array<T>(items));

    public static ImmutableList<T> ImmutableList<T>(object?[] items) => [.. Array<T>(items)];

    public static ImmutableQueue<T> ImmutableQueue<T>(object?[] items) => [.. Array<T>(items)];

    public static ImmutableArray<T> ImmutableArray<T>(object?[] items) => [.. Array<T>(items)];

    public static Stack<T> Stack<T>(object?[] items) => new(Array<T>(items));

    public static ConcurrentStack<T> ConcurrentStack<T>(object?[] items) => new(Array<T>(items));

    public static ImmutableStack<T> ImmutableStack<T>(object?[] items) => [.. Array<T>(items)];

    public static ReadOnlyCollection<T> ReadOnlyCollection<T>(object?[] items) => new(Array<T>(items));

    public static OwnedList<T> OwnedList<T>(object?[] items) => [.. Array<T>(items)];

    public static OwnedSequence<T> OwnedSequence<T>(object?[] items) => new() { Items = List<T>(items) };

    public static HashSet<T> HashSet<T>(object?[] items) => new(Array<T>(items));

    public static ISet<T> ISet<T>(object?[] items) => SortedSet<T>(items);

    public static IReadOnlySet<T> IReadOnlySet<T>(object?[] items) => ImmutableHashSet<T>(items);

    public static SortedSet<T> SortedSet<T>(object?[] items) => new(Array<T>(items));

    public static ImmutableHashSet<T> ImmutableHashSet<T>(object?[] items) => [.. Array<T>(items)];

    public static FrozenSet<T> FrozenSet<T>(object?[] items) => Array<T>(items).ToFrozenSet();

    public static ConcurrentBag<T> ConcurrentBag<T>(object?[] items) => new(Array<T>(items));

    public static Dictionary<TKey, T> Dictionary<TKey, T>(object?[] items)
        where TKey : notnull => Fill<Dictionary<TKey, T>>([], items);

    public static IDictionary<TKey, T> IDictionary<TKey, T>(object?[] items)
        where TKey : notnull => SortedDictionary<TKey, T>(items);

    public static IReadOnlyDictionary<TKey, T> IReadOnlyDictionary<TKey, T>(object?[] items)
        where TKey : notnull => ReadOnlyDictionary<TKey, T>(items);

    public static SortedDictionary<TKey, T> SortedDictionary<TKey, T>(object?[] items)
        where TKey : notnull => Fill<SortedDictionary<TKey, T>>([], items);

    public static OrderedDictionary<TKey, T> OrderedDictionary<TKey, T>(object?[] items)
        where TKey : notnull => Fill<OrderedDictionary<TKey, T>>([], items);

    public static ConcurrentDictionary<TKey, T> ConcurrentDictionary<TKey, T>(object?[] items)
        where TKey : notnull => Fill<ConcurrentDictionary<TKey, T>>([], items);

    public static ImmutableDictionary<TKey, T> ImmutableDictionary<TKey, T>(object?[] items)
        where TKey : notnull => Dictionary<TKey, T>(items).ToImmutableDictionary();

    public static ReadOnlyDictionary<TKey, T> ReadOnlyDictionary<TKey, T>(object?[] items)
        where TKey : notnull => new(Dictionary<TKey, T>(items));

    public static OwnedMap<TKey, T> OwnedMap<TKey, T>(object?[] items)
        where TKey : notnull => Fill<OwnedMap<TKey, T>>([], items);

    public static Either<TFirst, TSecond> Either<TFirst, TSecond>(object?[] items) =>
        items[0] is TFirst first ? new(first) : new((TSecond)items[0]!);

    public static Classified<TFirst, TSecond> Classified<TFirst, TSecond>(object?[] items) =>
        items[0] is TFirst first ? new(first) : new((TSecond)items[0]!);

    private static TMap Fill<TMap>(TMap map, object?[] items)
        where TMap : System.Collections.IDictionary
    {
        for (int i = 0; i < items.Length; i += 2)
        {
            map[items[i]!] = items[i + 1];
        }

        return map;
    }
}
