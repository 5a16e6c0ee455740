using System.Collections.Immutable;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Wal;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Purging;

public sealed class PurgeFormatTests
{
    [Fact]
    public void What_a_purge_stores_is_unchanged()
    {
        InMemoryFileSystem disk = new();
        PurgedFile.Write(disk, ImmutableDictionary<GroupId, long>.Empty.Add(new(2), -1).Add(new(1), 300));
        using IFile file = disk.Open(PurgedFile.Name, FileOpenMode.Existing);
        byte[] purged = new byte[file.Length];
        file.Read(0, purged);

        using TestReplica replica = new();
        byte[] command = new LinkCommand(LinkStep.Purge, 0) { Number = 1 }.ToPayload();
        replica.Apply(1, Gate(StoreCommandKind.UpgradeToGuarded));
        replica.Apply(1, command);
        Manifest manifest = new() { PurgeIndex = 9, PurgedIndex = 2 };

        GoldenFile.AssertEqual("Purging", "purge.golden.txt",
        [
            $"command {Convert.ToHexString(command)}",
            $"head {Convert.ToHexString(((LsmEngine)replica.Engine).Metadata!.Encode())}",
            $"manifest {ManifestForm.VersionOf(manifest)} {Convert.ToHexString(ManifestForm.Write(manifest).Span)}",
            $"purged {Convert.ToHexString(purged)}",
        ]);
    }

    [Fact]
    public void The_entry_does_nothing_before_the_gate()
    {
        using TestReplica replica = new();
        replica.Apply(1, Gate(StoreCommandKind.BeginSegment));

        replica.Apply(1, new LinkCommand(LinkStep.Purge, 0) { Number = 1 }.ToPayload());

        Assert.Equal(0, ((LsmEngine)replica.Engine).Metadata!.PurgeIndex);
    }

    [Fact]
    public void A_damaged_list_of_marks_counts_as_empty()
    {
        Random random = new(1);
        for (int round = 0; round < 200; round++)
        {
            InMemoryFileSystem disk = new();
            ImmutableDictionary<GroupId, long> marks = Enumerable.Range(0, random.Next(5))
                .ToImmutableDictionary(_ => new GroupId(random.NextInt64()), _ => random.NextInt64(-9, long.MaxValue));
            PurgedFile.Write(disk, marks);
            Assert.Equal(marks.ToDictionary(), PurgedFile.Read(disk).ToDictionary());

            using (IFile file = disk.Open(PurgedFile.Name, FileOpenMode.Existing))
            {
                (long at, byte[] one) = (random.NextInt64(file.Length), new byte[1]);
                file.Read(at, one);
                file.Write(at, [(byte)(one[0] ^ random.Next(1, 256))]);
            }

            Assert.Empty(PurgedFile.Read(disk));
            AtomicFile.Write(disk, PurgedFile.Name, 1, new byte[(16 * random.Next(3)) + random.Next(1, 16)]);
            Assert.Empty(PurgedFile.Read(disk));
        }
    }

    private static byte[] Gate(StoreCommandKind kind) =>
        StoreCommand.Of(kind, 7, 0, 4096, 64 << 20, 0, 8 << 20, 9).ToPayload();
}
