namespace Replication;

/// <summary>The leader of an election.</summary>
/// <param name="Value">The value that it campaigned with.</param>
/// <param name="FencingToken">Its token, which is greater than that of every earlier leader.</param>
public sealed record ElectionLeader(string Value, FencingToken FencingToken);
