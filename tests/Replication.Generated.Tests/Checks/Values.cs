using System.Collections;
using System.Runtime.CompilerServices;

namespace Replication.Generated;

/// <summary>Draws values, and describes their data. It sets and reads their fields, and never uses a serializer.
/// </summary>
internal sealed class Values(Bindings bindings, Random random)
{
    public static IEnumerable<DictionaryEntry> EntriesOf(object map)
    {
        for (IDictionaryEnumerator entries = ((IDictionary)map).GetEnumerator(); entries.MoveNext();)
        {
            yield return entries.Entry;
        }
    }

    /// <summary>Lists a collection's elements, or a dictionary's values. A default struct has none.</summary>
    public static IEnumerable<object?> ElementsOf(Generic shape, object value) => IsUnset(shape, value) ? []
        : shape.Kind.Has(Traits.Map) ? EntriesOf(value).Select(entry => entry.Value)
        : ((IEnumerable)value).Cast<object?>();

    /// <summary>Tells whether a union or an immutable array is the default of its struct.</summary>
    public static bool IsUnset(Generic shape, object value)
    {
        if (!shape.IsValueType || value is IUnion)
        {
            return value is IUnion { Value: null };
        }

        try
        {
            _ = ((IEnumerable)value).GetEnumerator();
            return false;
        }
        catch (InvalidOperationException)
        {
            return true;
        }
    }

    public static string Show(object? data) => data switch
    {
        null => "null",
        string text => TypeSource.Quote(text),
        DateTime or DateTimeOffset => $"{data:O}",
        _ => $"{data}",
    };

    /// <summary>Gets the first difference between two descriptions, or null if there is none.</summary>
    public static string? Difference(List<(string Path, object? Data)> written, List<(string Path, object? Data)> read)
    {
        foreach (var (before, after) in written.Zip(read))
        {
            if (before.Path != after.Path || !Equals(before.Data, after.Data))
            {
                return $"{before.Path} = {Show(before.Data)} came back as {after.Path} = {Show(after.Data)}";
            }
        }

        return written.Count == read.Count ? null : $"{written.Count} values came back as {read.Count}";
    }

    public (Shape Shape, object Value) CaseOf(Generic union, object value)
    {
        object content = ((IUnion)value).Value!;
        return (union.Arguments[bindings.IsExactly((Composite)union.Arguments[0], content) ? 0 : 1], content);
    }

    public object Draw(Shape shape) => shape switch
    {
        Leaf { Scalar: var scalar } =>
            scalar.Parse(random.Pick(scalar.Awkward is not [] && random.OneIn(40) ? scalar.Awkward : scalar.Samples)),
        Generic generic => DrawContainer(generic),
        _ => DrawObject((Composite)shape),
    };

    /// <summary>Gives some scalars other values, in place.</summary>
    public object Change(Composite type, object value, bool inCollections)
    {
        foreach ((Member member, Slot slot) in bindings.StateOf(type, value))
        {
            switch (member.Shape, slot.Get(value))
            {
                case (Leaf, _) when random.OneIn(2):
                    slot.Set(value, DrawOrClear(member.Shape));
                    break;
                case (Composite nested, { } part):
                    slot.Set(value, Change(nested, part, inCollections));
                    break;
                case (Generic { Element: Composite { IsValueType: false } element } list, { } items)
                    when inCollections && !list.Kind.Has(Traits.Union):
                    foreach (object item in ElementsOf(list, items).OfType<object>())
                    {
                        Change(element, item, inCollections);
                    }

                    break;
            }
        }

        return value;
    }

    /// <summary>Lists a value's data by path. Ignored members, and the types of containers, are no data.</summary>
    public List<(string Path, object? Data)> Describe(Shape shape, object? value)
    {
        List<(string, object?)> data = [];
        Describe(shape, value, "value", data);
        return data;
    }

    public string Print(Shape shape, object? value) =>
        string.Join(", ", Describe(shape, value).Select(each => $"{each.Path} = {Show(each.Data)}"));

    private void Describe(Shape shape, object? value, string path, List<(string, object?)> data)
    {
        if (value is null || (shape is Generic unset && IsUnset(unset, value)))
        {
            data.Add((path, null));
        }
        else if (shape is Leaf leaf)
        {
            data.Add((path, Scalars.Data(leaf.Scalar, value)));
        }
        else if (shape is Composite type)
        {
            data.Add((path, value.GetType().Name));
            foreach ((Member member, Slot slot) in bindings.StateOf(type, value).Where(m => !m.Member.IsIgnored))
            {
                Describe(member.Shape, slot.Get(value), $"{path}.{member.Name}", data);
            }
        }
        else if (value is IUnion)
        {
            (Shape inner, object content) = CaseOf((Generic)shape, value);
            Describe(inner, content, path, data);
        }
        else
        {
            DescribeCollection((Generic)shape, value, path, data);
        }
    }

    private void DescribeCollection(Generic shape, object value, string path, List<(string, object?)> data)
    {
        IEnumerable<object?> elements = ElementsOf(shape, value);
        (string Key, object? Value)[] entries = shape.Kind.Has(Traits.Map)
            ? [.. EntriesOf(value).Select(e => (Show(e.Key), e.Value)).OrderBy(e => e.Item1, StringComparer.Ordinal)]
            : [.. (shape.Kind.Has(Traits.Unordered) ? elements.OrderBy(Show, StringComparer.Ordinal) : elements)
                .Select((element, index) => ($"{index}", element))];
        data.Add(($"{path}.Count", entries.Length));
        data.AddRange(value is IOwned owned ? [($"{path}.Owner", owned.Owner)] : []);
        foreach ((string key, object? element) in entries)
        {
            Describe(shape.Element, element, $"{path}[{key}]", data);
        }
    }

    private object? DrawOrClear(Shape shape) => !random.OneIn(6) ? Draw(shape)
        : !shape.IsValueType ? null
        : shape is Leaf leaf ? leaf.Scalar.Zero
        : Draw(shape);

    private object DrawObject(Composite type)
    {
        Composite actual = type.IsAbstract || (type.Subtypes is not [] && !random.OneIn(3))
            ? random.Pick(type.Subtypes)
            : type;
        object value = bindings.Types[actual.Code].Create();
        foreach ((Member member, Slot slot) in bindings.StateOf(type, value))
        {
            // No code can clear what has an initial value and no setter.
            bool isFixed = member is { Form: Form.GetOnly or Form.Backed, Initial: not null, Shape: not Leaf };
            slot.Set(value, isFixed ? Draw(member.Shape) : DrawOrClear(member.Shape));
        }

        return value;
    }

    private object DrawContainer(Generic shape)
    {
        if (shape.Kind.Has(Traits.Union))
        {
            return bindings.Builders[shape.Code]([Draw(random.Pick(shape.Arguments))]);
        }

        List<object?> items = [];
        for (int count = random.Next(shape.Element is Leaf && random.OneIn(30) ? 70 : 4); count > 0; count--)
        {
            items.AddRange(shape.Kind.Has(Traits.Map) ? [Draw(shape.Arguments[0])] : []);
            items.Add(DrawOrClear(shape.Element));
        }

        object collection = bindings.Builders[shape.Code]([.. items]);
        (collection as IOwned)?.Owner = random.Pick("ada", "ada", null);
        return collection;
    }
}
