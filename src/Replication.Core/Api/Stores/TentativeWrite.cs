using System.Globalization;
using Replication.Primitives;

namespace Replication;

/// <summary>Identifies a write that a leader has appended in memory. Any failure may still lose it.</summary>
/// <param name="HistoryId">The store's history at the time.</param>
/// <param name="Term">The term of its log entry.</param>
/// <param name="Index">The index of its log entry.</param>
public readonly record struct TentativeWrite(long HistoryId, long Term, long Index)
{
    /// <summary>Parses the text that <see cref="ToString"/> returns.</summary>
    /// <exception cref="FormatException">The text is not such an id.</exception>
    public static TentativeWrite Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        long[] numbers = Array.ConvertAll(
            text.Split('-', 4), part => long.TryParse(part, CultureInfo.InvariantCulture, out long value) ? value : 0);
        return numbers is [> 0, > 0, > 0] ? new(numbers[0], numbers[1], numbers[2]) : throw new FormatException(
            $"'{Excerpt.Of(text)}' is not the id of a tentative write. Pass the id that the write "
            + "returned, unchanged.");
    }

    /// <inheritdoc/>
    public override string ToString() => $"{HistoryId}-{Term}-{Index}";
}

/// <summary>What a node knows about a tentative write.</summary>
/// <param name="State">The state.</param>
/// <param name="Position">The position of the store after the write, if it was applied.</param>
public readonly record struct TentativeOutcome(TentativeState State, StorePosition Position = default);

/// <summary>The state of a tentative write.</summary>
public enum TentativeState
{
    /// <summary>The outcome is no longer kept, or the write belongs to another history.</summary>
    Unknown = 0,

    /// <summary>This node has not learned the outcome yet. Ask again.</summary>
    Pending = 1,

    /// <summary>It is committed, and its Then operations ran.</summary>
    Committed = 2,

    /// <summary>Its Then operations did not run: a condition did not hold, or an operation was invalid.</summary>
    ConditionFailed = 3,

    /// <summary>It was not committed and never will be.</summary>
    Lost = 4,
}
