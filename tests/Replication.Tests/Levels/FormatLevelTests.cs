using Replication.Cluster.Levels;
using Replication.Transport;

namespace Replication.Tests.Levels;

public sealed class FormatLevelTests
{
    [Fact]
    public void The_table_is_ordered_and_has_every_level_and_feature_once()
    {
        FormatLevel[] levels = [.. FormatLevels.Rows.Where(row => row.Level is not null)];

        Assert.Equal(Enumerable.Range(1, PeerMessageCodec.VersionMax), FormatLevels.Rows.Select(row => row.Protocol));
        Assert.Equal(Enum.GetValues<ClusterLevel>()[1..], levels.Select(row => row.Level!.Value));
        Assert.Equal(levels.Select(row => row.GroupFormat).Order(), levels.Select(row => row.GroupFormat));
        Assert.Equal(Enum.GetValues<Feature>(), FormatLevels.Rows.SelectMany(row => row.Features).Order());
    }

    [Theory]
    [InlineData("0.1", 1, 1, 1)]
    [InlineData("0.2", 5, 2, 2)]
    [InlineData("0.3", 6, 3, 4)]
    [InlineData("0.4", 7, 4, 5)]
    [InlineData("0.5", 8, 5, 6)]
    public void Released_rows_keep_their_numbers(string release, int protocol, int level, int groupFormat)
    {
        Assert.Equal(protocol, FormatLevels.Rows.Last(row => row.Release == release).Protocol);
        Assert.Equal(level, (int)FormatLevels.LevelAt(protocol));
        Assert.Equal(groupFormat, FormatLevels.GroupFormatOf((ClusterLevel)level));
    }
}
