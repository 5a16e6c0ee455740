using System.Collections.Immutable;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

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

    /// <summary>Gets the saved part of <see cref="ListFinal"/>. It is not sent to other nodes.</summary>
    public ImmutableList<FinalRecovery> Final { get; init; } = [];

    /// <summary>Gets whether a recovery that has not finished here can no longer be cancelled.</summary>
    public bool IsPastCancel => Plan?.Number > Finished || Final.Exists(each => each.Number > Finished);

    /// <summary>Reads the files. A recovery from before a change of the incarnation counts as finished.</summary>
    /// <exception cref="StorageCorruptedException">A file is damaged.</exception>
    public static RecoveryProgress Read(IFileSystem files, int incarnation)
    {
        (long writtenIn, RecoveryProgress progress) =
            RecoveryFile.Read(files) is { } content ? RecoveryCodec.ReadFile(content) : (incarnation, None);
        if (RecoveryFile.Read(files, RecoveryFile.CutsName) is { } cuts)
        {
            progress = progress with { Final = [.. RecoveryCodec.ReadCutsFile(cuts)] };
        }

        return writtenIn == incarnation ? progress : progress with { Finished = progress.Number };
    }

    /// <summary>Lists the recoveries that can no longer be cancelled, oldest first.</summary>
    public IEnumerable<FinalRecovery> ListFinal() => Plan is null ? Final
        : Final.Where(each => each.Number != Plan.Number).Append(FinalRecovery.Of(Plan)).OrderBy(each => each.Number);

    public void Write(IFileSystem files, int incarnation)
    {
        // In the other order, a crash could leave a recovery that seems to allow a cancel.
        if (!Final.IsEmpty)
        {
            RecoveryFile.Write(files, RecoveryCodec.WriteCutsFile(Final), RecoveryFile.CutsName);
        }

        RecoveryFile.Write(files, RecoveryCodec.WriteFile(incarnation, this));
    }
}
