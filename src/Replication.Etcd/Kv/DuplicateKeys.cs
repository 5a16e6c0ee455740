using Replication.Kv.EtcdMode;

namespace Replication.Etcd.Kv;

/// <summary>Finds a key that a transaction could put twice, or both put and delete. Deletes may overlap.</summary>
internal static class DuplicateKeys
{
    public static bool AreIn(EtcdTransaction transaction) => AreIn(transaction.Then) || AreIn(transaction.Else);

    private static bool AreIn(EtcdOperation[] branch) => (branch.Length > 1 && Overlap(branch))
        || Array.Exists(branch, static step => step is EtcdTransaction nested && AreIn(nested));

    // Sweeps over the writes in key order. Those of one step do not conflict here: they may be in opposite branches.
    private static bool Overlap(EtcdOperation[] branch)
    {
        List<Edge> edges = [.. branch.SelectMany((step, at) => step.Flatten().SelectMany(part => Of(part, at)))];
        edges.Sort(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span) is not 0 and int order
            ? order
            : left.IsPut.CompareTo(right.IsPut));
        int[] openOfStep = new int[branch.Length];
        int open = 0;
        Edge last = default;
        foreach (Edge edge in edges)
        {
            open += edge.Opens;
            openOfStep[edge.Step] += edge.Opens;
            bool isRepeated = last.IsPut && last.Step != edge.Step && last.Key.Span.SequenceEqual(edge.Key.Span);
            if (edge.IsPut && (isRepeated || open > openOfStep[edge.Step]))
            {
                return true;
            }

            last = edge;
        }

        return false;
    }

    private static Edge[] Of(EtcdOperation part, int step) => part switch
    {
        EtcdPut put => [new(put.Key, step, 0)],
        EtcdDelete { Keys.Range: { To.IsEmpty: true } open } => [new(open.From, step, 1)],
        EtcdDelete { Keys.Range: KeyRange range } => [new(range.From, step, 1), new(range.To, step, -1)],
        _ => [],
    };

    // A put (0), or the start (1) or the end (-1) of a deleted range.
    private readonly record struct Edge(ReadOnlyMemory<byte> Key, int Step, int Opens)
    {
        public bool IsPut => Opens == 0;
    }
}
