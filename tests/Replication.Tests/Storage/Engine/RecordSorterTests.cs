using Replication.Hosting;
using Replication.Storage.Migration;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Storage.Engine;

public sealed class RecordSorterTests
{
    [Theory]
    [InlineData(12_000, 12_000)]
    [InlineData(4200, 1)]
    public void Many_runs_are_merged_without_opening_a_file_twice(int records, int runBytes)
    {
        Random random = new(1);
        (string Key, string Value)[] writes =
        [
            .. Enumerable.Range(0, records).Select(_ =>
                ($"{random.Next(2000):D4}", random.GetHexString(random.Next(50) == 0 ? 5000 : random.Next(5)))),
        ];
        (string, string)[] expected =
        [
            .. writes.GroupBy(write => write.Key).Select(key => key.Last()).Where(write => write.Value.Length > 0)
                .OrderBy(write => write.Key, StringComparer.Ordinal),
        ];
        HashSet<string> opened = [];
        InterceptingFileSystem files = new(new InMemoryFileSystem(), _ => { })
        {
            OpeningExisting = path => Assert.True(opened.Add(path), $"{path} was opened again"),
        };
        LegacyState state = new(files, "group", new Checkpoint { Sequence = 1, LiveKeys = expected.Length });
        using RecordSorter sorter = new(state, files, "sort", runBytes);
        foreach ((int at, (string key, string value)) in writes.Index())
        {
            ValueRecord head = new(IsTombstone: value.Length == 0, key.Length, new(at + 1), default);
            sorter.Add(at, head, TestReplica.Bytes(key).Span, TestReplica.Bytes(value).Span);
        }

        (string, string)[] live =
            [.. sorter.ReadLive().Select(row => (TestReplica.Text(row.Key), TestReplica.Text(row.Value)))];

        Assert.Equal(expected, live);
        Assert.Empty(files.List("sort"));
    }
}
