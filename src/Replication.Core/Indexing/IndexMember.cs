using System.Diagnostics.CodeAnalysis;

namespace Replication;

/// <summary>A JSON member that an index orders by.</summary>
/// <param name="Path">Its name, or names joined by dots for a nested member.</param>
/// <param name="Type">Its type. <see cref="IndexDefinition.Version"/> decides what other values mean.</param>
public sealed record IndexMember(string Path, IndexMemberType Type)
{
    /// <summary>Gets whether a string's case is ignored. Version 1 of a definition folds only A to Z.</summary>
    public bool IgnoreCase { get; init; }
}

/// <summary>How an index reads and orders a member. The numbers are part of the format.</summary>
[SuppressMessage("Naming", "CA1720", Justification = "These are the names of JSON's types.")]
public enum IndexMemberType
{
    /// <summary>A string, in the order of its Unicode code points.</summary>
    String = 0,

    /// <summary>A number, or a string that holds one, by its exact value.</summary>
    Number = 1,

    /// <summary>False, then true.</summary>
    Boolean = 2,

    /// <summary>An ISO 8601 date or time, by its instant, to 100 ns. Without an offset it is UTC.</summary>
    Time = 3,
}
