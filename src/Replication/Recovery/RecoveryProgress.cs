using System.Collections.Immutable;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Recovery;

/// <summary>What a node durably remembers of recoveries from lost nodes.</summary>
/// <param name="Number">The latest recovery that it has joined. It refuses earlier ones.</param>
/// <param name="Owner">The only run that may plan that recovery.</param>
/// <param name="Finished">The latest recovery that has ended.</param>
/// <param name="Refused">The nodes that it no longer listens to.</param>
/// <param name="Plan">The latest plan that it has received.</param>
internal sealed record RecoveryProgress(
    long Number, long Owner, long Finished, ImmutableSortedSet<NodeId> Refused, RecoveryPlan? Plan)
{
    public static RecoveryProgress None { get; } = new(0, 0, 0, [], null);

    public bool IsUnfinished => Number > Finished;

    /// <summary>Reads the file. A recovery from before a change of the incarnation counts as finished.</summary>
    /// <exception cref="Errors.StorageCorruptedException">The file is damaged.</exception>
    public static RecoveryProgress Read(IFileSystem files, int incarnation)
    {
        if (RecoveryFile.Read(files) is not { } content)
        {
            return None;
        }

        (long writtenIn, RecoveryProgress progress) = RecoveryCodec.ReadFile(content);
        return writtenIn == incarnation ? progress : progress with { Finished = progress.Number };
    }

    public void Write(IFileSystem files, int incarnation) =>
        RecoveryFile.Write(files, RecoveryCodec.WriteFile(incarnation, this));
}
