using System.Runtime.CompilerServices;

namespace Replication.FixtureWriter;

internal static class Checks
{
    /// <summary>Fails unless a fixture is what its name says.</summary>
    public static void Require(bool condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        if (!condition)
        {
            throw new InvalidOperationException($"The fixture is not as intended: {what}");
        }
    }
}
