using System.Buffers;
using System.Security.Cryptography;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Tests.Kv.Replay;

/// <summary>Applies entries to a new store, and describes what each did. It must compile against release 0.3.
/// </summary>
internal static class LogReplay
{
    private const int EntryBytes = 320 << 10;

    public static IEnumerable<(string Name, byte[] Payload)> BeforeTheGate() =>
        LargeEffectLog.Start(StoreCommandKind.Upgrade, EntryBytes)
            .Concat(LargeEffectLog.AtTheLimits(EntryBytes)).Concat(new LargeEffectLog(seed: 1).Draw(rounds: 24));

    public static IKeyValueEngine Open(KeyValueEngineOptions? options = null) =>
        new LsmEngineFactory().Open(new InMemoryFileSystem(), new SegmentRecordLogFactory(), "store", options ?? new());

    /// <summary>Returns a line for each entry: the start and the hash of its result, the revisions that can be read,
    /// the length of the history, and the hash of the whole state.</summary>
    public static IEnumerable<string> Run(IEnumerable<(string Name, byte[] Payload)> entries, IKeyValueEngine engine)
    {
        KvStateMachine store = new(engine, new InMemoryFileSystem());
        using SessionedStateMachine machine = new(store);
        using MemoryStream state = new();
        long index = 0;
        foreach ((string name, byte[] payload) in entries)
        {
            LogId id = new(new Term(1), new LogIndex(++index));
            ArrayBufferWriter<byte> result = new();
            machine.Apply(new ApplyContext(id, HybridTimestamp.FromUnixMilliseconds(index)), payload, result);
            machine.Publish();
            if (index % 13 == 0)
            {
                IBackgroundWork checkpoint = machine.CaptureCheckpoint(id, new byte[1]);
                checkpoint.Run();
                checkpoint.Completed();
            }

            using IKeyValueSnapshot snapshot = engine.CaptureSnapshot();
            state.SetLength(0);
            KeyValueStateForm.Write(state, KeyValueStateKind.Store, snapshot);
            StoreHead head = store.PublishedHead!;
            yield return $"{name} {Convert.ToHexString(result.WrittenSpan[1..3])} {Hash(result.WrittenSpan)} "
                + $"{head.OldestRevision}-{head.Revision} {head.EndOffset} "
                + Hash(state.GetBuffer().AsSpan(0, (int)state.Length));
        }
    }

    private static string Hash(ReadOnlySpan<byte> bytes) => Convert.ToHexString(SHA256.HashData(bytes), 0, 6);
}
