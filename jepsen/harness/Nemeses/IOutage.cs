namespace Harness.Nemeses;

/// <summary>A nemesis that ends nodes at once, and can be told which.</summary>
internal interface IOutage : INemesis
{
    /// <summary>Ends nodes; <see cref="INemesis.EndAsync"/> starts them again.</summary>
    /// <param name="victims">Which.</param>
    /// <returns>What it did, in words.</returns>
    Task<string> StrikeAsync(IReadOnlyList<int> victims);
}
