using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Purging;

/// <summary>Purges one replica while it takes random writes, compacts and loses power.</summary>
[Trait("Size", "Large")]
public sealed class PurgeModelTests
{
    [Fact]
    public void Whatever_was_removed_before_a_purge_is_in_no_file_after_it() =>
        Assert.All(Enumerable.Range(1, TestSize.Of(4, 12)), seed =>
        {
            using Run run = new(seed);
            for (int round = 0; round < 3; round++)
            {
                run.Write(entries: 300);
                run.Purge();
            }
        });

    [Fact]
    public void The_search_finds_a_marker_in_a_compressed_block()
    {
        string marker = Markers.New(new(1));
        byte[] block = System.Text.Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat($"value {marker}", 100)));
        byte[] frame = new byte[2 * block.Length];

        int length = TableFormat.Encode(block, frame, number: 1, offset: 0, compress: true);

        Assert.InRange(length, 1, block.Length / 10);
        Assert.True(Markers.IsIn(frame.AsSpan(0, length), marker));
    }

    private sealed class Run : IDisposable
    {
        private readonly Random _random;
        private readonly List<(string Key, string Marker, string Value)> _live = [];
        private readonly List<string> _removed = [];
        private readonly List<TestEntry> _log = [];
        private InMemoryFileSystem _disk = new();
        private TestReplica _replica;

        public Run(int seed)
        {
            _random = new(seed);
            _replica = Open();
            Apply(StoreCommand.Of(StoreCommandKind.UpgradeToGuarded, 7, 0, 4096, 64 << 20, 0, 8 << 20, 9).ToPayload());
        }

        private LsmEngine Engine => (LsmEngine)_replica.Engine;

        private StoreHead Head => (StoreHead)Engine.Metadata!;

        public void Write(int entries)
        {
            for (int i = 0; i < entries; i++)
            {
                WriteOnce();
                if (_random.Next(10) == 0)
                {
                    _replica.Checkpoint();
                }

                Step(mayPurge: _random.Next(2) == 0);
            }
        }

        public void Purge()
        {
            // Revisions after the target keep their history, which starts within a chunk.
            (string[] erased, long revision) = ([.. _removed], Head.Revision);
            _removed.Clear();
            Write(_random.Next(5));
            Apply(new LinkCommand(LinkStep.Purge, Head.Geo.Version) { Number = revision }.ToPayload());
            for (int steps = 0; Engine.Store.Current.PurgedIndex != Head.PurgeIndex; steps++)
            {
                Assert.InRange(steps, 0, 20_000);
                if (Engine.AwaitsPurge)
                {
                    _replica.Checkpoint();
                }

                Write(_random.Next(4) / 3);
                Step(mayPurge: true);
                if (_random.Next(100) == 0)
                {
                    CutPower();
                }
            }

            Engine.Refresh();
            Engine.Store.Folder.DeleteUnused();
            Assert.Empty(Markers.Find(_disk, erased));
            Assert.Equal(revision, Head.OldestRevision);
            CutPower();
            Assert.All(_live, item => Assert.Equal(item.Value, _replica.Get(item.Key)));
            Assert.Equal(_live.Count, Engine.Keys);
        }

        public void Dispose() => _replica.Dispose();

        private void WriteOnce()
        {
            (int action, int at) = (_live.Count < 20 ? 0 : _random.Next(4), _random.Next(_live.Count));
            string key = action < 2 ? Markers.New(_random) : _live[at].Key;
            if (action >= 2)
            {
                _removed.AddRange(action == 2 ? [_live[at].Marker] : [_live[at].Marker, key]);
                _live.RemoveAt(at);
            }

            string marker = Markers.New(_random);
            string value = Markers.Padded(marker, 24 << _random.Next(6));
            if (action < 3)
            {
                _live.Add((key, marker, value));
            }

            TxnOperation change = action < 3 ? TxnOperation.Put(key, value) : TxnOperation.Delete(key);
            Apply(TransactionCodec.ToCommand(new KeyValueTransaction().Then(change), new()).ToPayload());
        }

        private void Step(bool mayPurge)
        {
            Engine.Compactor.Step(mayPurge: mayPurge);
            Engine.Refresh();
        }

        private void Apply(byte[] payload)
        {
            _log.Add(TestReplica.Entry(_log.Count + 1, 1, payload));
            _replica.Apply(_log[^1]);
        }

        private void CutPower()
        {
            _disk = _disk.CrashClone();
            _replica.Dispose();
            _replica = Open();
            _log[(int)_replica.AppliedId.Index.Value..].ForEach(entry => _replica.Apply(entry));
        }

        private TestReplica Open()
        {
            TestReplica replica = new(files: _disk, engines: new(TableSizes.Tiny));
            ((LsmEngine)replica.Engine).IsCompactedByOwner = true;
            return replica;
        }
    }
}
