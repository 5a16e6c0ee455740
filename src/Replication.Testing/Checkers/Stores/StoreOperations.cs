namespace Replication.Testing.Checkers.Stores;

/// <summary>Selects and parses the operations of a store's history. Malformed ones throw
/// <see cref="FormatException"/>.</summary>
internal static class StoreOperations
{
    public static IEnumerable<Operation> Ok(this History history, params string[] names) =>
        history.Operations.Where(operation => operation.IsOk() && names.Contains(operation.F));

    public static bool IsOk(this Operation operation) => operation.Outcome == HistoryEventType.Ok;

    /// <summary>Tells whether an operation completed before another was invoked.</summary>
    public static bool Precedes(this Operation first, Operation second) =>
        first.CompletionIndex < second.InvocationIndex;

    public static long Start(this Operation operation) => operation.Invocation.Time ?? throw NoTime(operation);

    public static long End(this Operation operation) => operation.Completion?.Time ?? throw NoTime(operation);

    /// <summary>Gets the revision that a successful txn, read, watch or feed reported.</summary>
    public static long Revision(this Operation operation) =>
        (operation.F == "txn" ? operation.Result : operation.Result.At(0)).AsNumber();

    /// <summary>Tells whether a key is in the range of a read, watch or feed.</summary>
    public static bool Covers(this Operation operation, string key) =>
        string.CompareOrdinal(key, operation.Argument.At(0).AsText()) >= 0
        && operation.Argument.At(1).AsText() is var to && (to.Length == 0 || string.CompareOrdinal(key, to) < 0);

    public static Write[] Writes(this Operation txn) => txn.Argument.AsList(write =>
        new Write(write.At(0).AsText(), write.At(1), write.At(2).AsNumber(), write.At(3).AsNumber()));

    public static long FromRevision(this Operation watch) => watch.Argument.At(2).AsNumber();

    public static bool IncludesPrevious(this Operation watch) => watch.Argument.At(3).AsBoolean();

    public static Change[] Changes(this Operation batch) => batch.Result.At(1).AsList(change => new Change(
        change.At(0).AsNumber(), change.At(1).AsText(), change.At(2), change.At(3), change.At(4).AsNumber(),
        change.At(5).AsNumber()));

    public static HistoryValue At(this HistoryValue list, int index) => list.IsList && index < list.Items.Length
        ? list.Items[index]
        : throw Malformed(list, $"a list of at least {index + 1} items");

    public static long AsNumber(this HistoryValue value) =>
        value.IsNumber ? value.Number : throw Malformed(value, "an integer");

    public static string AsText(this HistoryValue value) =>
        value.IsText ? value.Text : throw Malformed(value, "a string");

    public static bool AsBoolean(this HistoryValue value) =>
        value.Kind == HistoryValueKind.Boolean ? value.Boolean : throw Malformed(value, "a boolean");

    public static T[] AsList<T>(this HistoryValue list, Func<HistoryValue, T> parse) =>
        list.IsList ? [.. list.Items.ToArray().Select(parse)] : throw Malformed(list, "a list");

    /// <summary>Describes a broken rule, with the operations that prove it.</summary>
    public static Verdict Violation(string rule, params IEnumerable<Operation> proof) =>
        Verdict.Invalid(string.Join("\n  ", [rule, .. proof.Select(Abbreviate)]));

    /// <summary>Counts the leading items that satisfy a condition which holds for a prefix of the list.</summary>
    public static int CountPrefix<T>(this List<T> items, Func<T, bool> condition)
    {
        (int low, int high) = (0, items.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = condition(items[middle]) ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private static string Abbreviate(Operation operation) =>
        operation.ToString() is var text && text.Length > 600 ? $"{text[..600]}..." : text;

    private static FormatException Malformed(HistoryValue value, string expected) =>
        new($"Expected {expected} but found {value}. Record operations with {nameof(StoreValues)} or GeoValues.");

    private static FormatException NoTime(Operation operation) => new($"{operation} needs a time in each event.");
}

/// <summary>A put, or a delete if the value is null. The TTL is in nanoseconds; 0 for none.</summary>
internal sealed record Write(string Key, HistoryValue Value, long Lease, long Ttl);

/// <summary>The change of a key in a revision. A null value means that the key is absent.</summary>
internal sealed record Change(
    long Revision, string Key, HistoryValue Value, HistoryValue Previous, long Timestamp, long Lease);
