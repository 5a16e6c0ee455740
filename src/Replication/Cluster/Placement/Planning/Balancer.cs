namespace Replication.Cluster.Placement.Planning;

/// <summary>Evens out the replicas of each store, and then those of all stores together, over the active nodes.
/// </summary>
/// <remarks>Each move lowers the sum of the squared counts per store and node, or keeps it and lowers that of the
/// counts per node. So the search ends, and finds nothing to do in its own result.</remarks>
/// <param name="draft">What to change.</param>
/// <param name="only">The one store whose replicas may move; null for all.</param>
internal sealed class Balancer(Draft draft, Draft.Store? only = null)
{
    public void Run()
    {
        Draft.Store[] partitioned = only is null ? [.. draft.Stores.Where(store => store.Groups > 1)] : [only];
        for (bool hasMoved = true; hasMoved;)
        {
            hasMoved = false;
            foreach (Draft.Store store in partitioned)
            {
                hasMoved |= Level(store.CountOn, store);
            }

            hasMoved |= Level(node => node.Groups.Count, only);
        }
    }

    private bool Level(Func<Draft.Node, int> load, Draft.Store? store)
    {
        bool hasMoved = false;
        List<Draft.Node> sources = [.. draft.Full.Concat(draft.Active).Where(node => load(node) > 1)];
        while (sources.MaxBy(node => (load(node), node.Groups.Count, node.Weight)) is { } from)
        {
            int limit = load(from) - 2;
            Draft.Node[] targets =
            [
                .. draft.Active.Where(node => load(node) <= limit)
                    .OrderBy(node => (load(node), node.Groups.Count, node.Weight)),
            ];
            if (targets.Length == 0)
            {
                break;
            }

            if (TryMove(from, targets, store))
            {
                hasMoved = true;
            }
            else
            {
                sources.Remove(from);
            }
        }

        return hasMoved;
    }

    private bool TryMove(Draft.Node from, Draft.Node[] targets, Draft.Store? store)
    {
        Draft.Group[] groups =
        [
            .. from.Groups.Where(group => store is null || group.Store == store)
                .OrderBy(group => draft.HasJustArrived(group, from) ? 0 : group.LastMove is null ? 1 : 2),
        ];
        foreach (Draft.Node to in targets)
        {
            foreach (Draft.Group group in groups)
            {
                if (draft.CanMove(group, from, to) && group.Store.CountOn(from) > group.Store.CountOn(to)
                    && to.HasRoomFor(group))
                {
                    draft.Move(group, from, to, MoveCause.Balance);
                    return true;
                }
            }
        }

        return false;
    }
}
