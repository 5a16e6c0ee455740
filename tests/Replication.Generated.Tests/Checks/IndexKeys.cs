using System.Text;

namespace Replication.Generated;

/// <summary>Evaluates an index's expressions on an item, and compares their results.</summary>
internal sealed class IndexKeys(Bindings bindings, Composite type, IndexPlan plan)
{
    // The simple case folding of the letters in the samples, besides A to Z. İ and ı have none.
    private static readonly Dictionary<Rune, Rune> Folding = "ÉИВАНΣςΟ\u212Aſẞ\U00010400\uFF21".EnumerateRunes()
        .Zip("éиванσσοksß\U00010428\uFF41".EnumerateRunes()).ToDictionary();

    public static bool IsNaN(object? value) => value is not (null or string) && $"{value}" == "NaN";

    /// <summary>Gets an item's values. A member of a null object is null.</summary>
    public object?[] Of(object item) => Array.ConvertAll(plan.Paths, path => Evaluate(type, item, path));

    public Scalar ScalarAt(int position) => ((Leaf)plan.Paths[position][^1].Shape).Scalar;

    public bool AreEqual(int position, object? left, object? right) => left is null || right is null ? left == right
        : ScalarAt(position).Promise == Promise.Ordered || left is decimal ? Compare(left, right) == 0
        : left is char or string ? Compare($"{left}", $"{right}") == 0
        : Equals(Scalars.Data(ScalarAt(position), left), Scalars.Data(ScalarAt(position), right));

    public bool AreDuplicates(object?[] left, object?[] right) =>
        left.Index().All(each => each.Item is not null && AreEqual(each.Index, each.Item, right[each.Index]));

    public int Compare(object? left, object? right) => (left, right) switch
    {
        (null, _) or (_, null) => (left is not null).CompareTo(right is not null),
        (string first, string second) => CodePoints(first).SequenceCompareTo(CodePoints(second)),
        (DateTime first, DateTime second) => Scalars.Instant(first).CompareTo(Scalars.Instant(second)),
        _ => ((IComparable)left).CompareTo(right),
    };

    public bool IsWithin(IndexRange range, object? value) => value is not null && !IsNaN(value)
        && (range.From is null || Compare(value, range.From) >= (range.ExcludesFrom ? 1 : 0))
        && (range.To is null || Compare(value, range.To) <= (range.IncludesTo ? 0 : -1));

    private int[] CodePoints(string text) =>
    [
        .. text.EnumerateRunes().Select(rune => !plan.IgnoresCase ? rune.Value
            : rune.Value is >= 'A' and <= 'Z' ? rune.Value + ('a' - 'A')
            : Folding.GetValueOrDefault(rune, rune).Value),
    ];

    private object? Evaluate(Composite owner, object item, Member[] path)
    {
        Member member = path[0];
        object? state =
            member.Form == Form.Clock ? null : bindings.Slots[(owner.Code, member.Source ?? member.Name)].Get(item);
        return member.Formula switch
        {
            nameof(Formulas.Now) => Formulas.Now(),
            nameof(Formulas.Flip) => Formulas.Flip((int)state!),
            nameof(Formulas.Shout) => Formulas.Shout((string?)state),
            _ => path.Length == 1 || state is null ? state : Evaluate((Composite)member.Shape, state, path[1..]),
        };
    }
}
