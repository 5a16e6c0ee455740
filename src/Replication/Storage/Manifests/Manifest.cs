using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Everything that makes up an engine's durable state. Replacing its file is the only commit point.</summary>
internal sealed record Manifest
{
    public const int TreeCount = 5;

    /// <summary>The tree that is written without reading, and so has no <see cref="TableTree.Counts"/>.</summary>
    public const int UncountedTree = 3;

    /// <summary>The tree whose keys end with an offset in the history. It has no counts and no tombstones.</summary>
    public const int IndexTree = 4;

    /// <inheritdoc cref="TableFolder.Generation"/>
    public long Generation { get; init; }

    public long LastNumber { get; init; }

    public LogId Id { get; init; }

    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets the format of the logical state.</summary>
    public int Format { get; init; } = 1;

    /// <summary>Gets the encoded head of the state machine; empty in format 1.</summary>
    public ReadOnlyMemory<byte> Metadata { get; init; }

    /// <summary>Gets the tables that hold the owner's attachment, so that compactions do not rewrite it.</summary>
    public Table[] Attachment { get; init; } = [];

    /// <summary>Gets whether the trees of the user and staging key spaces have traded places.</summary>
    public bool IsSwapped { get; init; }

    public int LargestValueBytes { get; init; }

    /// <summary>Gets the offset below which rows of the <see cref="IndexTree"/> are garbage.</summary>
    public long IndexFloor { get; init; }

    /// <summary>Gets the offset up to which the <see cref="IndexTree"/> covers the retained history.</summary>
    public long IndexedOffset { get; init; }

    /// <summary>Gets the last purge that a checkpoint has begun. The segments and the attachment have nothing that was
    /// deleted before that entry.</summary>
    public long PurgeIndex { get; init; }

    /// <summary>Gets the last purge that compaction has finished, which says the same of all other files.</summary>
    public long PurgedIndex { get; init; }

    public bool IsPurging => PurgeIndex != PurgedIndex;

    public TableTree[] Trees { get; init; } = [.. Enumerable.Repeat(TableTree.Empty, TreeCount)];

    /// <summary>Gets the files that hold the large values of tables, and the adopted ones of segments.</summary>
    public Table[] ValueFiles { get; init; } = [];

    /// <summary>Gets all tables as arrays. The loops of a commit use these, which are much faster to walk.</summary>
    public IEnumerable<Table[]> Lists => Trees
        .SelectMany(tree => tree.Runs.Select(run => run.Tables).Append(tree.Segments))
        .Append(ValueFiles).Append(Attachment);

    public IEnumerable<Table> AllTables => Lists.SelectMany(tables => tables);

    public Manifest WithTree(int index, TableTree tree) =>
        this with { Trees = [.. Trees[..index], tree, .. Trees[(index + 1)..]] };

    /// <summary>Adds up how many bytes of each value file are still referred to.</summary>
    /// <param name="bySegments">Whether segments count too. Only a trim frees their value files.</param>
    public Dictionary<long, long> ValueUses(bool bySegments = true)
    {
        Dictionary<long, long> uses = new(ValueFiles.Length);
        foreach (Table[] tables in Trees.SelectMany(
            tree => tree.Runs.Select(run => run.Tables).Append(bySegments ? tree.Segments : [])))
        {
            foreach (Table table in tables)
            {
                foreach ((long file, long bytes) in table.UsesValueFiles ? table.Info.ValueUses : [])
                {
                    uses[file] = uses.GetValueOrDefault(file) + bytes;
                }
            }
        }

        return uses;
    }
}
