using Replication.Testing.Checkers;

namespace Replication.Simulation.Tests;

public sealed class EncryptionSeedTests
{
    [Fact]
    public void Mixed_clusters_turn_encryption_on_and_rotate_without_repeating_a_nonce()
    {
        Profile profile = Profile.Named("encryption");
        List<string> unseen = ["turns encryption on", "rotates its master key", "has no plain text"];
        for (ulong seed = 1; seed <= 2 || (unseen.Count > 0 && seed <= 20); seed++)
        {
            var verdict = profile.Run(
                seed, line => unseen.RemoveAll(text => line.Contains(text, StringComparison.Ordinal))).Verdict;
            Assert.True(verdict.Validity == Validity.Valid, $"{verdict}\n{profile.ReplayLine(seed)}");
        }

        Assert.Empty(unseen);
    }
}
