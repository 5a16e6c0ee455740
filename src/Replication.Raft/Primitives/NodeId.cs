using System.ComponentModel;
using System.Globalization;

namespace Replication.Raft.Primitives;

/// <summary>Identifies a node within its cluster. An id is never reused.</summary>
/// <param name="Value">The number, from 1. The default, 0, is <see cref="None"/>.</param>
[TypeConverter(typeof(Converter))]
public readonly record struct NodeId(int Value) : IComparable<NodeId>
{
    /// <summary>Gets the value that names no node.</summary>
    public static NodeId None => default;

    /// <summary>Gets whether this names no node.</summary>
    public bool IsNone => Value == 0;

    /// <summary>Orders by number.</summary>
    /// <param name="left">The left side.</param>
    /// <param name="right">The right side.</param>
    public static bool operator <(NodeId left, NodeId right) => left.Value < right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator >(NodeId left, NodeId right) => left.Value > right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator <=(NodeId left, NodeId right) => left.Value <= right.Value;

    /// <inheritdoc cref="op_LessThan"/>
    public static bool operator >=(NodeId left, NodeId right) => left.Value >= right.Value;

    /// <inheritdoc/>
    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    /// <inheritdoc/>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    private sealed class Converter : TextConverter
    {
        protected override object Parse(string text) =>
            text.Length == 0 ? None
            : int.TryParse(text, CultureInfo.InvariantCulture, out int value) && value >= 0 ? new NodeId(value)
            : throw new FormatException($"'{text}' is not a node id. Give a whole number of at least 1.");
    }
}
