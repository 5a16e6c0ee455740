using Replication.Cluster.Levels;
using Replication.Hosting;

namespace Replication.Tests.Levels;

public sealed class FormatLevelTests
{
    [Fact]
    public void The_table_has_the_previous_release_and_this_one()
    {
        Assert.Equal(
            [(8, "0.5", 5, 6), (9, "0.6", 6, 7)],
            FormatLevels.Rows.Select(row => (row.Protocol, row.Release, (int)row.Level, row.GroupFormat)));
        Assert.Equal(PeerMessageCodec.Version, FormatLevels.Rows[0].Protocol);
    }

    [Fact]
    public void Groups_take_the_previous_releases_format_without_a_record_and_at_an_older_level() => Assert.Equal(
        [6, 6, 6, 7], Enum.GetValues<ClusterLevel>().Select(FormatLevels.GroupFormatOf));
}
