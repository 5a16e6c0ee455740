namespace Replication.Access.Rules;

/// <summary>An entry of <c>tests</c>: what a caller is expected to be allowed and denied on every key of a range.
/// </summary>
internal sealed record PolicyTest(
    int Line, Principal Caller, string Store, KeyRange Range, AccessRights Allow, AccessRights Deny, string[]? Mask)
{
    /// <summary>Returns the first unmet expectation, or null.</summary>
    public string? Run(AccessPolicy policy)
    {
        StoreRights rights = policy.RightsOf(Caller, Store);
        AccessRights missing = Allow & ~rights.Common(Range);
        AccessRights excess = Deny & rights.Union(Range);
        IEnumerable<string>? masked = rights.Within(Range).ToArray().Select(part => part.Mask?.Paths ?? [])
            .FirstOrDefault(paths => Mask?.ToHashSet(StringComparer.OrdinalIgnoreCase).SetEquals(paths) == false);
        string? problem = missing != 0 ? $"is denied {DisplayText.Of(missing)}"
            : excess != 0 ? $"is allowed {DisplayText.Of(excess)}"
            : masked is not null ? $"has the mask [{string.Join(", ", masked)}]"
            : null;
        return problem is null ? null : $"{Caller} {problem} on {DisplayText.Of(Range)} of '{Store}'";
    }
}
