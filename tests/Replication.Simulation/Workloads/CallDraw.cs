using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Workloads;

/// <summary>Draws the operations of clients, each from the stream of its client.</summary>
internal sealed class CallDraw(SimulationConfig config)
{
    private const long Millisecond = 1_000_000;
    private const int MaxSizedSteps = 32;
    private readonly SizeDraw _sizes = new(new RandomStream(config.Seed, RandomPurpose.Sizes).Below);
    private readonly int[] _listSteps = new int[config.ListKeys * config.Groups];
    private readonly int[] _listEpochs = new int[config.ListKeys * config.Groups];
    private readonly Dictionary<int, int> _elements = [];
    private readonly Dictionary<int, long> _written = [];
    private long _lastValue;

    /// <summary>Draws the next operation of a client.</summary>
    public PlannedCall Next(SimulatedClient client)
    {
        RandomStream random = client.Random;
        int kind = random.Below(config.IsMostlyPuts ? 260 : 100);
        int group = DrawGroup(random, client.NextAt);
        int key = (random.Below(config.RegisterKeys) * config.Groups) + group;
        return kind switch
        {
            < 22 => New(client, OperationKind.Read, key),
            < 48 => New(client, OperationKind.ReadPrefix, key),
            < 51 => New(client, OperationKind.Scan, group, DrawLimit(random)),
            < 55 => New(client, OperationKind.ScanPrefix, group, DrawLimit(random)),
            < 69 or >= 100 => New(client, OperationKind.Write, key, DrawValue(random, config.ValueBytesMax)),
            < 79 => DrawCompareAndSet(client, key),
            < 81 => New(client, OperationKind.Delete, key),
            < 84 => New(client, OperationKind.Increment, group),
            < 86 => New(client, OperationKind.ReadCounter, group),
            _ => New(client, OperationKind.Transaction, 0, steps: DrawSteps(random, group)),
        };
    }

    /// <summary>Notes an acknowledged write; 0 for a delete.</summary>
    public void Written(int key, long value) => _written[key] = value;

    private long DrawValue(RandomStream random, int bytesMax) => config.HasSizedValues
        ? SizedValues.IdOf(++_lastValue, SizedValues.DrawSize(random.Below, bytesMax)) : ++_lastValue;

    private PlannedCall DrawCompareAndSet(SimulatedClient client, int key)
    {
        if (!config.HasSizedValues)
        {
            return New(client, OperationKind.CompareAndSet, key, ++_lastValue, client.Seen.GetValueOrDefault(key));
        }

        // A near miss tests something only if it is near the current value, which one client seldom knows.
        RandomStream random = client.Random;
        long current = _written.GetValueOrDefault(key);
        long expected = random.Chance(0.2) ? client.Seen.GetValueOrDefault(key)
            : random.Chance(0.5) ? current
            : current == 0 ? SizedValues.Empty
            : current == SizedValues.Empty && random.Chance(0.5) ? 0
            : SizedValues.DrawNearMiss(current, random.Below, config.ValueBytesMax);
        int room = config.CommandBytesMax - config.CommandOverheadBytes - SizedValues.SizeOf(expected);
        return New(
            client, OperationKind.CompareAndSet, key, DrawValue(random, Math.Min(room, config.ValueBytesMax)),
            expected);
    }

    // Every second scan may end before the last key.
    private int DrawLimit(RandomStream random) => 1 + random.Below(2 * config.RegisterKeys);

    private static PlannedCall New(
        SimulatedClient client, OperationKind kind, int key, long value = 0, long expected = 0,
        IReadOnlyList<ListStep>? steps = null) =>
        new(client.NextNumber(), client.NextAt, client.Index, client.WantsSession, kind, key, value, expected,
            steps ?? []);

    // The load moves from group to group: what the one before has not finished stays as it is for a while.
    private int DrawGroup(RandomStream random, long at) => config.Groups == 1 ? 0
        : random.Below(config.GroupRatio) == 0 ? random.Below(config.Groups)
        : (int)(at / (config.GroupPhaseMilliseconds * Millisecond) % config.Groups);

    // A list that has become long is left behind: every read returns all of it.
    private ListStep[] DrawSteps(RandomStream random, int group)
    {
        ListStep[] steps = new ListStep[config.HasSizedValues ? _sizes.Count(MaxSizedSteps) : 1 + random.Below(3)];
        for (int i = 0; i < steps.Length; i++)
        {
            int place = (random.Below(config.ListKeys) * config.Groups) + group;
            if (++_listSteps[place] > config.ListLengthMax)
            {
                _listSteps[place] = 0;
                _listEpochs[place]++;
            }

            int key = (_listEpochs[place] * _listEpochs.Length) + place;
            bool isAppend = random.Below(2) == 0;
            steps[i] = new ListStep(key, isAppend ? NextElement(key) : 0);
        }

        return steps;
    }

    private int NextElement(int key)
    {
        int element = _elements.GetValueOrDefault(key) + 1;
        _elements[key] = element;
        return element;
    }
}
