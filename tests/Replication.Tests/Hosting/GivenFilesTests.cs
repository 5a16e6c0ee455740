using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Tests.Hosting;

public sealed class GivenFilesTests
{
    [Fact]
    public async Task The_directory_and_custom_storage_keep_the_given_file_system()
    {
        (InMemoryFileSystem disk, CustomStorage custom, NodeId node) = (new(), new(), new(1));
        DataDirectory.Initialize(disk, TestCluster.ClusterId, node, [TestCluster.Member(1)], Guid.NewGuid());
        ReplicaHostDefinition definition = new()
        {
            Options = new() { ClusterId = TestCluster.ClusterId, NodeId = node },
            Directory = DataDirectory.Open(disk, TestCluster.ClusterId, node),
            Records = custom,
            Engines = custom,
            Transport = new InMemoryNetwork().CreateTransport(node),
            KeyValueStores = { TestCluster.Store },
        };

        await using ReplicaHost host = await ReplicaHost.StartAsync(definition);

        Assert.Same(disk, definition.Directory.Files);
        Assert.Equal([disk, disk], custom.Seen.ToArray());
    }

    private sealed class CustomStorage : IKeyValueEngineFactory, IRecordLogFactory
    {
        public ConcurrentQueue<IFileSystem> Seen { get; } = [];

        public IKeyValueEngine Open(
            IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options)
        {
            Seen.Enqueue(files);
            return new LsmEngineFactory().Open(files, records, directory, options);
        }

        public IRecordLog Open(
            IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report)
        {
            Seen.Enqueue(files);
            return new SegmentRecordLogFactory().Open(files, options, visitor, out report);
        }
    }
}
