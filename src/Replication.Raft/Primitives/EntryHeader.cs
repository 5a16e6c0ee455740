namespace Replication.Raft.Primitives;

/// <summary>An entry without its payload.</summary>
/// <param name="Term">The term in which a leader appended it.</param>
/// <param name="Kind">What it holds.</param>
/// <param name="SizeBytes">Size of its payload in bytes, at least 0.</param>
/// <param name="Membership">What an entry of kind <see cref="EntryKind.Membership"/> holds; null for others.</param>
public readonly record struct EntryHeader(Term Term, EntryKind Kind, int SizeBytes, Membership? Membership = null);
