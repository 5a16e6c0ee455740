using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Tests.Storage.Engine.Model;

/// <summary>Draws keys, values and whole entries.</summary>
internal sealed class RandomEntries(Random random, int keys)
{
    // Rows sort on both sides of a stream, and some keys are prefixes of others.
    private static readonly string[] Prefixes = ["\0", "k", "k/with/a/long/common/prefix/", "\u00ff\u00ff"];
    private static readonly string[] Suffixes = ["", "\0", "\u00ff"];

    // The same for all instances, so that readers find the keys of writers.
    private static readonly string[] Paddings = new SizeDraw(new Random(1).Next).Keys(count: 64, maxLength: 512);

    private readonly SizeDraw _sizes = new(random.Next);

    /// <summary>Gets whether the system stream never repeats a position, like the history of a running store.</summary>
    public bool HasHistory { get; init; }

    public KeySpace Space() => random.Next(2) == 0 ? KeySpace.User : (KeySpace)random.Next(ModelState.SpaceCount);

    public string Key(ModelSpace space) =>
        random.Next(4) == 0 ? ModelState.RecordKey(Position(space)) : KeyOf(random.Next(keys));

    public byte[] Value()
    {
        byte[] value = new byte[_sizes.Length(2048)];
        random.NextBytes(value.AsSpan(0, random.Next(2) == 0 ? value.Length : value.Length / 8));
        return value;
    }

    public void Apply(ModelledEngine engine)
    {
        engine.BeginEntry();
        for (int changes = _sizes.Length(32); changes > 0; changes--)
        {
            Change(engine, Space());
        }
    }

    private string KeyOf(int number) =>
        $"{Prefixes[number * Prefixes.Length / keys]}{number / 3:D3}{Paddings[number / 3 * 7 % Paddings.Length]}"
        + Suffixes[number % 3];

    private long Position(ModelSpace space) => random.NextInt64(Math.Max(0, space.First - 2), space.Next + 3);

    private KeyRevisions Numbers() => new(random.Next(200), random.Next(), 1, random.Next(8) == 0 ? long.MinValue : 0);

    private void Change(ModelledEngine engine, KeySpace space)
    {
        ModelSpace content = engine.Model[space];
        bool hasRecords = content.First < content.Next;
        bool isHistory = HasHistory && space == KeySpace.System;
        switch (random.Next(100))
        {
            case < 45:
                engine.Write(KeyOf(random.Next(keys)), Value(), space, Numbers());
                break;
            case < 60:
                engine.Write(KeyOf(random.Next(keys)), null, space);
                break;
            case < 63:
                (int first, bool deletes) = (random.Next(keys), random.Next(2) == 0);
                foreach (int key in Enumerable.Range(first, Math.Min(keys - first, _sizes.Length(2048))))
                {
                    engine.Write(KeyOf(key), deletes ? null : Value(), space, Numbers());
                }

                break;
            case 63:
                engine.Swap();
                break;
            case 64 or 65:
                engine.Trim(space, Position(content), long.MaxValue);
                break;
            case 66 or 67 when !isHistory:
                engine.Trim(space, random.Next(2) * Position(content), Position(content));
                break;
            case 68 when hasRecords:
                engine.Write(ModelState.RecordKey(content.First), null, space);
                break;
            default:
                // An empty stream restarts anywhere, mostly over positions that its segments still hold.
                long position =
                    hasRecords || isHistory ? content.Next : Math.Max(0, content.Next + random.Next(-20, 5));
                engine.Append(space, position, Value(), Numbers());
                break;
        }
    }
}
