using Replication.Hosting;
using Replication.Log.Machine;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Tests.Hosting;

/// <summary>Deleting the file of kinds and the records gives a directory as release 0.1 left it.</summary>
public sealed class GroupKindTests : IDisposable
{
    private readonly SingleNode _node = new();

    public static TheoryData<GroupKind> Kinds => [.. Enum.GetValues<GroupKind>()];

    public void Dispose() => _node.Dispose();

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task A_recorded_kind_cannot_change_even_while_the_replica_is_empty(GroupKind kind)
    {
        await _node.RunAsync(kind);

        await AssertOthersRefusedAsync(kind);
        Assert.Equal(1, await _node.RunAsync(kind, [5]));
    }

    [Theory]
    [InlineData(GroupKind.KeyValueStore, false)]
    [InlineData(GroupKind.ReplicatedLog, false)]
    [InlineData(GroupKind.StateMachine, false)]
    [InlineData(GroupKind.KeyValueStore, true)]
    [InlineData(GroupKind.ReplicatedLog, true)]
    [InlineData(GroupKind.StateMachine, true)]
    public async Task A_checkpoint_alone_proves_the_kind(GroupKind kind, bool customEngine)
    {
        _node.RefusesRecord = true;
        _node.Engines = customEngine ? new NestedEngines() : _node.Engines;
        await _node.RunAsync(kind, new byte[70_000], key: LogKeys.OfRecord(1));
        ForgetKinds();

        // Stands in for a write-ahead log whose old segments are gone.
        Directory.Move(Path.Combine(_node.Root, "wal"), Path.Combine(_node.Root, "aside"));
        await AssertOthersRefusedAsync(kind);
        Directory.Move(Path.Combine(_node.Root, "aside"), Path.Combine(_node.Root, "wal"));

        Assert.Equal(1, await _node.RunAsync(kind));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Opening_an_older_empty_group_as_the_wrong_kind_does_not_lock_out_the_right_one(GroupKind kind)
    {
        _node.RefusesRecord = true;

        // Only on a custom engine does a group get no entry of its kind.
        _node.Engines = new Kv.Revisions.RevisionGateTests.CustomEngines();
        await _node.RunAsync(kind);
        ForgetKinds();
        foreach (GroupKind wrong in Others(kind))
        {
            await _node.RunAsync(wrong);
        }

        _node.Engines = ReplicaHostDefinition.DefaultEngines;
        await _node.RunAsync(kind, [5]);

        await AssertOthersRefusedAsync(kind);
        Assert.Equal(1, await _node.RunAsync(kind));
    }

    [Theory]
    [InlineData(new byte[] { 1, 1, 5 })]
    [InlineData(new byte[] { 1, 0x90 })]
    public async Task A_machine_whose_commands_look_like_those_of_a_log_or_store_stays_a_machine(byte[] command)
    {
        _node.RefusesRecord = true;
        await _node.RunAsync(GroupKind.StateMachine, command);
        ForgetKinds();

        await AssertOthersRefusedAsync(GroupKind.StateMachine);
        Assert.Equal(1, await _node.RunAsync(GroupKind.StateMachine));
    }

    [Fact]
    public async Task An_older_group_that_two_kinds_wrote_to_opens_as_either()
    {
        _node.RefusesRecord = true;

        // Only on a custom engine does a group get no entry of its kind.
        _node.Engines = new Kv.Revisions.RevisionGateTests.CustomEngines();
        await _node.RunAsync(GroupKind.KeyValueStore, [5]);
        ForgetKinds();
        GroupKindsFile.Write(_node.Files, new Dictionary<GroupId, RecordedKind>
        {
            [GroupId.FromName("x")] = new(GroupKind.ReplicatedLog, IsCertain: true),
        });
        await _node.RunAsync(GroupKind.ReplicatedLog, [6]);
        ForgetKinds();

        Assert.Equal(1, await _node.RunAsync(GroupKind.ReplicatedLog));
        Assert.Equal(1, await _node.RunAsync(GroupKind.KeyValueStore));
    }

    [Fact]
    public async Task The_file_keeps_its_format_and_damage_to_it_is_reported()
    {
        await _node.RunAsync(GroupKind.ReplicatedLog);
        Assert.Equal("2D711642B726B0440201", Convert.ToHexString(AtomicFile.Read(_node.Files, "kinds", 1)));

        await File.AppendAllTextAsync(Path.Combine(_node.Root, "kinds"), "?");

        await Assert.ThrowsAsync<StorageCorruptedException>(() => _node.RunAsync(GroupKind.ReplicatedLog));
        Assert.Equal("kinds", Assert.Single(DataDirectoryInspection.Read(_node.Files).Findings).File);
    }

    private static IEnumerable<GroupKind> Others(GroupKind kind) => Enum.GetValues<GroupKind>().Except([kind]);

    private void ForgetKinds()
    {
        _node.Files.Delete(GroupKindsFile.Name);
        _node.Files.DeleteDirectory(DirectoryLayout.Catalog);
    }

    private async Task AssertOthersRefusedAsync(GroupKind kind)
    {
        foreach (GroupKind wrong in Others(kind))
        {
            Exception error = await Assert.ThrowsAsync<DataDirectoryException>(() => _node.RunAsync(wrong));
            Assert.Contains($"holds it as {kind}.", error.Message, StringComparison.Ordinal);
        }
    }

    private sealed class NestedEngines : IKeyValueEngineFactory
    {
        public IKeyValueEngine Open(
            IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
            ReplicaHostDefinition.DefaultEngines.Open(files, records, $"{directory}/nested", options);
    }
}
