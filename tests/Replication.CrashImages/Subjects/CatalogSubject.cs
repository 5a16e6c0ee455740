using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>The groups that are created (C) and removed, the oldest first (R), while a node runs, each with a file of
/// its state.</summary>
internal sealed class CatalogSubject : ISubject
{
    public string Name => "catalog";

    public string Operations => "CR";

    // Nothing; a group; one that was removed; one that was, and one that is there.
    public IReadOnlyList<string> Starts => ["", "C", "CR", "CCR"];

    public string Sequel => "CR";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenCatalog(disk);

    private sealed class OpenCatalog : IOpenSubject
    {
        private readonly SimulatedDisk _disk;
        private readonly List<GroupRecord> _groups;
        private readonly List<string> _states = [];
        private int _acknowledged;

        public OpenCatalog(SimulatedDisk disk)
        {
            _disk = disk;
            _groups = [.. GroupCatalog.Read(disk).OrderBy(group => group.Name, StringComparer.Ordinal)];
            GroupCatalog.DeleteStates(disk, _groups);
            int left = _groups.Count(group => group.IsRemoved
                && disk.List(DirectoryLayout.Groups).Contains(group.Id.ToString()));
            Content = [left == 0 ? Text() : $"{left} removed groups have a state"];
            _states.Add(Content[0]);
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        public void Do(char operation)
        {
            int oldest = _groups.FindIndex(group => !group.IsRemoved);
            if (operation == 'C')
            {
                string name = $"g{_groups.Count}";
                _groups.Add(new GroupRecord(GroupId.FromName(name), name, GroupKind.KeyValueStore));
                _states.Add(Text());
                GroupCatalog.Write(_disk, _groups[^1]);
                string state = FilePath.Combine(DirectoryLayout.StateOf(_groups[^1].Id), "values");
                FilePath.CreateDurableDirectory(_disk, state);
                AtomicFile.Write(_disk, FilePath.Combine(state, "log"), 1, "value"u8);
            }
            else if (oldest >= 0)
            {
                _groups[oldest] = _groups[oldest] with { Kind = null };
                _states.Add(Text());
                GroupCatalog.Write(_disk, _groups[oldest]);
                GroupCatalog.DeleteStates(_disk, [_groups[oldest]]);
            }

            _acknowledged = _states.Count - 1;
        }

        public void Dispose()
        {
            // Nothing is held.
        }

        private string Text() =>
            $"groups: {string.Join(", ", _groups.Select(group => $"{group.Name} {group.Kind?.ToString() ?? "gone"}"))}";
    }
}
