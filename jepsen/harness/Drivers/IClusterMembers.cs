namespace Harness.Drivers;

/// <summary>Who belongs to a cluster. A node whose disk was wiped comes back as a new one, with a number of its
/// own.</summary>
internal interface IClusterMembers
{
    /// <summary>Gets the number that a node has now; at first its own.</summary>
    int NumberOf(int node);

    /// <summary>Changes the members of every group, and waits until that is done.</summary>
    /// <param name="added">The node that shall vote; null for none.</param>
    /// <param name="removed">The number that shall leave; null for none.</param>
    /// <returns>Whether each group says that its members are those.</returns>
    /// <exception cref="Replication.QuorumUnavailableException">It was not done in time.</exception>
    Task<bool> ChangeAsync(int? added, int? removed);
}
